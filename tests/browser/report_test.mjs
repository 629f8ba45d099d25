// The report page in a real browser, from file://.
import assert from 'node:assert/strict';
import {execFileSync} from 'node:child_process';
import {mkdirSync, readFileSync, readdirSync, writeFileSync} from 'node:fs';
import {test} from 'node:test';
import {pathToFileURL} from 'node:url';
import {BUILD, Browser, VIEWS} from './chromium.mjs';

const PAGES = `${BUILD}/browser/pages`;
mkdirSync(PAGES, {recursive: true});
execFileSync(`${BUILD}/bin/sample_pages`, [PAGES]);
execFileSync(`${BUILD}/bin/fanmill`, [
  'run', '--report', 'html', '--report-file', `${PAGES}/real.html`, '-j', '4', '--expect', '{}',
  'sleep', ':::', ...Array.from({length: 40}, (_, i) => `0.0${1 + i % 9}`),
], {env: {PATH: process.env.PATH, HOME: `${BUILD}/browser`}});

const browser = new Browser();
const addressOf = name => pathToFileURL(`${PAGES}/${name}.html`).href;
const READ = 'document.getElementById("read").textContent';
const VIEW = 'document.querySelector("[data-rows]").viewBox.baseVal.width';

// Runs a test on one page.
function onPage(title, name, view, check) {
  return test(`${name}: ${title}`, async () => {
    const tab = await browser.open(addressOf(name), view);
    await check(tab).finally(() => tab.close());
  });
}

for (const name of readdirSync(PAGES).map(file => file.replace('.html', ''))) {
  for (const view of VIEWS) {
    onPage(`no fault at ${view.width} px, ${view.theme}`, name, view, async tab => {
      await tab.screenshot(`${name}-${view.width}-${view.theme}`);
      assert.deepEqual(await tab.faults(), []);
      assert.deepEqual(tab.requests, [addressOf(name)]);
    });
  }
}

onPage('user text stays text, also in the script', 'hostile', VIEWS[0], async tab => {
  await tab.press('Tab', 'ArrowRight');
  assert.match(await tab.evaluate(READ), /^Task 1 on node1<\/script><script>/);
  assert.match(await tab.evaluate('document.title'), /^thumbnails<\/script>/);
  assert.equal(await tab.evaluate('document.querySelectorAll("script,img").length'), 1);
  assert.deepEqual(await tab.faults(), []);
});

test('the security policy stops markup that escaped', async () => {
  const path = `${BUILD}/browser/injected.html`;
  writeFileSync(path, readFileSync(`${PAGES}/plain.html`, 'utf8').replace('<main>',
      '<main><script>document.title="broken"</script><img src=x onerror=\'document.title="broken"\'>'));
  const tab = await browser.open(pathToFileURL(path).href);
  assert.match(await tab.evaluate('document.title'), /^thumbnails/);
  assert.match(tab.errors.join(), /Content Security Policy/);
  await tab.close();
});

onPage('everything but the hint is there without a script', 'eventful', {scripts: false}, async tab => {
  const withScript = await browser.open(addressOf('eventful'));
  assert.equal(await tab.evaluate(READ), '');
  await withScript.evaluate('document.getElementById("read").remove()');
  assert.equal(await tab.evaluate('document.body.innerText'),
               await withScript.evaluate('document.body.innerText'));
  assert.ok(await tab.evaluate('document.querySelector("path.b").getBoundingClientRect().width') > 900);
  await withScript.close();
});

onPage('keys walk from task to task, and zoom', 'plain', {}, async tab => {
  await tab.press('Tab', 'ArrowRight', 'ArrowRight');
  assert.equal(await tab.evaluate(READ),
               'Task 5 on node1, slot 1: started at 100 ms, ran for 100 ms, succeeded.');
  await tab.press('ArrowDown', 'ArrowDown', 'End');
  assert.match(await tab.evaluate(READ), /^Task 99 on node2, slot 1:/);
  const whole = await tab.evaluate(VIEW);
  await tab.press('+', '+', '-');
  assert.equal(await tab.evaluate(VIEW), whole / 2);
  await tab.press('Escape');
  assert.equal(await tab.evaluate(VIEW), whole);
  assert.deepEqual(tab.errors, []);
});

onPage('keys skip a slot without tasks', 'three-tasks', {}, async tab => {
  await tab.press('Tab', 'ArrowDown', 'ArrowDown', 'ArrowDown', 'ArrowDown', '+');
  assert.match(await tab.evaluate(READ), /^Task 3 on node2, slot 1:/);
  assert.deepEqual(tab.errors, []);
});

onPage('the mouse describes a task, and a drag zooms', 'eventful', {}, async tab => {
  const box = await tab.evaluate('document.querySelector("[data-rows]").getBoundingClientRect().toJSON()');
  const mouse = (type, share) => tab.send('Input.dispatchMouseEvent',
      {type, x: box.x + share * box.width, y: box.y + 3, button: 'left', clickCount: 1});
  const whole = await tab.evaluate(VIEW);
  await mouse('mousePressed', 0.25);
  assert.match(await tab.evaluate(READ), /^Task \d+ on node1, slot 1:/);
  await mouse('mouseMoved', 0.35);
  await mouse('mouseReleased', 0.35);
  assert.ok(Math.abs(await tab.evaluate(VIEW) / whole - 0.1) < 0.005);
  await tab.screenshot('eventful-zoomed');
  assert.deepEqual(tab.errors, []);
});

// The tests run in order, and this one is the last.
await onPage('it prints on at most three sheets', 'eventful', {theme: 'dark'}, async tab => {
  const pdf = Buffer.from((await tab.send('Page.printToPDF')).data, 'base64');
  writeFileSync(`${BUILD}/browser/pictures/eventful.pdf`, pdf);
  assert.match(pdf.toString('latin1'), /\/Type \/Pages\s+\/Count [123]\s/);
});

await browser.close();
