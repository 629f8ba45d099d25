// Drives a headless Chromium through its DevTools protocol, over a pipe. The browser resolves no
// name, so a test reaches only files and 127.0.0.1.
//
//   const browser = new Browser();
//   const tab = await browser.open(address, {width: 400, theme: 'dark'});
//   assert.deepEqual(await tab.faults(), []);
//   await browser.close();
import {spawn} from 'node:child_process';
import {EventEmitter, once} from 'node:events';
import {mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync} from 'node:fs';
import {tmpdir} from 'node:os';
import {join, resolve} from 'node:path';
import {setTimeout as pause} from 'node:timers/promises';

export const BUILD = resolve(process.env.FANMILL_BUILD ?? 'build');
// Each width with each theme.
export const VIEWS = [400, 1600].flatMap(width => ['light', 'dark'].map(theme => ({width, theme})));
const PATIENCE_MS = 120_000;

export class Browser extends EventEmitter {
  #profile = mkdtempSync(join(tmpdir(), 'fanmill-chromium-'));
  #requests = new Map();
  #lastId = 0;
  #process;

  constructor() {
    super();
    this.#process = spawn('chromium', [
      '--headless', '--no-sandbox', '--disable-gpu', '--no-first-run', '--hide-scrollbars',
      '--disable-background-networking', '--disable-component-update', '--disable-dev-shm-usage',
      '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
      '--remote-debugging-pipe', `--user-data-dir=${this.#profile}`, 'about:blank',
    ], {stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe']});
    this.#process.on('exit', () => {
      for (const reply of this.#requests.values()) reply({error: {message: 'Chromium exited'}});
    });
    let rest = '';
    this.#process.stdio[4].setEncoding('utf8').on('data', text => {
      const messages = (rest + text).split('\0');
      rest = messages.pop();
      for (const message of messages.map(each => JSON.parse(each))) {
        if (message.id) this.#requests.get(message.id)(message);
        else this.emit(`${message.sessionId} ${message.method}`, message.params);
      }
    });
  }

  async send(method, params = {}, sessionId = undefined) {
    const id = ++this.#lastId;
    this.#process.stdio[3].write(JSON.stringify({id, method, params, sessionId}) + '\0');
    const reply = await new Promise(done => this.#requests.set(id, done));
    this.#requests.delete(id);
    if (reply.error) throw new Error(`${method}: ${reply.error.message}`);
    return reply.result;
  }

  // Returns a Tab when the page has loaded.
  async open(address, {width = 1600, theme = 'light', scripts = true} = {}) {
    const {targetId} = await this.send('Target.createTarget', {url: 'about:blank'});
    const {sessionId} = await this.send('Target.attachToTarget', {targetId, flatten: true});
    const tab = new Tab(this, targetId, sessionId, width);
    for (const domain of ['Page', 'Runtime', 'Log', 'Network']) await tab.send(`${domain}.enable`);
    await tab.send('Emulation.setEmulatedMedia',
                   {features: [{name: 'prefers-color-scheme', value: theme}]});
    await tab.send('Emulation.setDeviceMetricsOverride',
                   {width, height: 1000, deviceScaleFactor: 1, mobile: false});
    await tab.send('Emulation.setScriptExecutionDisabled', {value: !scripts});
    const loaded = once(this, `${sessionId} Page.loadEventFired`);
    await tab.send('Page.navigate', {url: address});
    await loaded;
    return tab;
  }

  async close() {
    const exited = once(this.#process, 'exit');
    await this.send('Browser.close').catch(() => {});
    await exited;
    rmSync(this.#profile, {recursive: true, force: true, maxRetries: 10});
  }
}

class Tab {
  errors = [];    // exceptions, and what the browser refused
  requests = [];  // the address of everything that the page loaded, and of the page

  constructor(browser, targetId, sessionId, width) {
    this.width = width;
    this.send = (method, params) => browser.send(method, params, sessionId);
    this.close = () => browser.send('Target.closeTarget', {targetId});
    browser.on(`${sessionId} Runtime.exceptionThrown`, ({exceptionDetails}) =>
        this.errors.push(exceptionDetails.exception?.description ?? exceptionDetails.text));
    browser.on(`${sessionId} Log.entryAdded`, ({entry}) => this.errors.push(entry.text));
    browser.on(`${sessionId} Network.requestWillBeSent`, ({request}) => this.requests.push(request.url));
  }

  // Returns the value of the expression in the page.
  async evaluate(expression) {
    const {result, exceptionDetails} =
        await this.send('Runtime.evaluate', {expression, awaitPromise: true, returnByValue: true});
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description);
    return result.value;
  }

  async until(expression) {
    for (const deadline = Date.now() + PATIENCE_MS; !await this.evaluate(expression); await pause(50)) {
      if (Date.now() > deadline) throw new Error(`never true: ${expression}`);
    }
  }

  async press(...keys) {
    for (const key of keys) {
      const windowsVirtualKeyCode = key === 'Tab' ? 9 : 0;
      for (const type of ['rawKeyDown', 'keyUp']) {
        await this.send('Input.dispatchKeyEvent', {type, key, windowsVirtualKeyCode});
      }
    }
  }

  // Returns the errors so far, the violations that axe-core finds, and a width above the window's.
  async faults() {
    await this.evaluate(readFileSync(`${BUILD}/browser/node_modules/axe-core/axe.min.js`, 'utf8'));
    const violations = await this.evaluate(`axe.run({resultTypes: ['violations']}).then(found =>
        found.violations.map(each => each.id + ': ' + each.nodes[0].html.slice(0, 200)))`);
    const width = await this.evaluate('document.documentElement.scrollWidth');
    return [...this.errors, ...violations, ...(width > this.width ? [`${width} px wide`] : [])];
  }

  // Writes the whole page to build/browser/pictures/NAME.png.
  async screenshot(name) {
    const {cssContentSize} = await this.send('Page.getLayoutMetrics');
    const {data} = await this.send('Page.captureScreenshot',
                                   {captureBeyondViewport: true, clip: {...cssContentSize, scale: 1}});
    mkdirSync(`${BUILD}/browser/pictures`, {recursive: true});
    writeFileSync(`${BUILD}/browser/pictures/${name}.png`, Buffer.from(data, 'base64'));
  }
}
