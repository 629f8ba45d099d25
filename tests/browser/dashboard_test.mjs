// The dashboard of a real cluster in a real browser. The tests build on each other.
import assert from 'node:assert/strict';
import {execFileSync, spawn} from 'node:child_process';
import {once} from 'node:events';
import {mkdtempSync, readFileSync, rmSync} from 'node:fs';
import {tmpdir, userInfo} from 'node:os';
import {join} from 'node:path';
import {after, test} from 'node:test';
import {BUILD, Browser, VIEWS} from './chromium.mjs';

const HOSTILE = '</script><img src=x onerror=document.title=1>"\'\u202e' + 'W'.repeat(150);
// Task 1 does not end, every ninth task fails, and the others take 0.1 to 0.9 s.
const SCRIPT = 'n={}; [ $n = 1 ] && sleep 900; sleep 0.$((n % 9 + 1)); ' +
    '[ $((n % 9)) != 2 ] || { echo "$LINE" >&2; exit 3; }';
// Submits a batch of one group for each pair of arguments: its name, and the seconds of its last task.
const SUBMIT_STAGES = `
import sys, fanmill
from fanmill import _cluster
plain_spec = _cluster.batch_spec
def grouped_spec(*arguments, **options):
    spec = plain_spec(*arguments, **options)
    spec.group = 0xfedcba9876543210
    return spec
_cluster.batch_spec = grouped_spec
with fanmill.connect() as cluster:
    for name, seconds in zip(sys.argv[1::2], sys.argv[2::2]):
        print(cluster.submit(fanmill.Command("sleep"), ["0", "0", seconds], name=name, cwd="/").id)
`;

const home = mkdtempSync(join(tmpdir(), 'fanmill-dashboard-'));
const env = {PATH: `${BUILD}/bin:${process.env.PATH}`, HOME: home, FANMILL_STATE: `${home}/state`};
const fanmill = (...words) => execFileSync('fanmill', words, {env, stdio: 'pipe'});
const children = [];
function start(program, ...words) {
  children.push(spawn(program, words, {env, stdio: ['ignore', 'pipe', 'ignore']}));
  return children.at(-1);
}
const textOf = id => `document.getElementById('${id}').textContent`;
const shows = (tab, id, text) => tab.until(`${textOf(id)}.includes(${JSON.stringify(text)})`);

fanmill('up', '--workers', '1', '--slots', '3', '--listen', '127.0.0.1:0', '--durability', 'os');
env.FANMILL_CONTROLLER = readFileSync(`${home}/state/address`, 'utf8').trim();
const dashboard = start('fanmill', 'dashboard', '--port', '0');
const address = String(await once(dashboard.stdout, 'data')).trim();
const browser = new Browser();
const tab = await browser.open(address);

async function checkEachView(name) {
  for (const view of VIEWS) {
    const each = await browser.open(address, view);
    await each.until('!document.getElementById("main").hidden');
    await each.screenshot(`dashboard-${name}-${view.width}-${view.theme}`);
    assert.deepEqual(await each.faults(), []);
    assert.equal(await each.evaluate('document.querySelectorAll("script,img").length'), 1);
    // The address of the page itself has the key behind #, which a browser does not send.
    assert.deepEqual(new Set(each.requests.map(url => url.split('#')[0])),
                     new Set(['/', '/state'].map(path => new URL(path, address).href)));
    await each.close();
  }
  await tab.send('Page.bringToFront');
}

test('an idle cluster', async () => {
  await shows(tab, 'verdict', 'The cluster is ready for a batch');
  assert.deepEqual(await tab.faults(), []);
});

test('hostile names stay text in each view', async () => {
  const worker = start('fanmill-worker', '--name', HOSTILE, '--slots', '2');
  fanmill('submit', '--hold', '--name', 'later', '--handler', 'noop', '--array', '1-10');
  fanmill('submit', '--name', HOSTILE, '--array', '1-9000', '--min-workers', '2', '--cwd', '/',
          '--env', 'LINE=' + HOSTILE + 'W'.repeat(350), '--shell', SCRIPT);
  await shows(tab, 'verdict', 'will end at about');
  await shows(tab, 'failures', '</script><img src=x');
  await shows(tab, 'minute', '1 task runs far longer than expected');
  worker.kill('SIGKILL');
  await shows(tab, 'events', 'died');
  assert.match(await tab.evaluate('document.title'), /^\d+% <\/script>/);
  assert.doesNotMatch(await tab.evaluate('document.body.innerText'), /\u202e|NaN|undefined/);
  await checkEachView('bars');
});

test('the page shows the owner and a paused batch', async () => {
  await shows(tab, 'batches', 'by ' + userInfo().username);
  fanmill('pause', '2');
  await shows(tab, 'verdict', 'is paused');
  await shows(tab, 'batches', 'fanmill resume 2');
  await tab.screenshot('dashboard-paused');
  assert.deepEqual(await tab.faults(), []);
  fanmill('resume', '2');
  await shows(tab, 'verdict', 'will end at about');
});

test('the keyboard pauses the page', async () => {
  await tab.press('Tab');
  assert.equal(await tab.evaluate('document.activeElement.textContent'), 'Freeze');
  await tab.evaluate('document.activeElement.click()');
  const paused = await tab.evaluate(textOf('now'));
  // A later state exists, and the page does not show it.
  await tab.until(`new Date(Date.now() - 3000).toTimeString().slice(0, 8) > '${paused}'`);
  assert.equal(await tab.evaluate(textOf('now')), paused);
  await tab.evaluate('document.activeElement.click()');
  await tab.until(`${textOf('now')} !== '${paused}'`);
});

test('the page shows the owners, the offers, a scarce resource and a queue', async () => {
  const tag = '<img/src=x>' + 'W'.repeat(150);
  const worker = start('fanmill-worker', '--name', 'gpus', '--slots', '6', '--memory', '16G',
                       '--offer', 'gpu=0,1', '--tag', tag);
  const batch = Number(fanmill('submit', '--name', 'sweep', '--array', '1-9', '--cpus', '2', '--memory', '4G',
                               '--need', 'gpu=1', '--on', tag, '--cwd', '/', '--shell', 'sleep 900 # {}'));
  for (let i = 0; i < 9; ++i) fanmill('submit', '--after', String(batch), '--handler', 'noop', '--array', '1-2');
  await shows(tab, 'scarce', 'gpu');
  await shows(tab, 'resources', '2 of 2 gpu');
  await shows(tab, 'owners', '8 GiB of memory, 2 gpu');
  await shows(tab, 'workers', '16 GiB of memory, 2 gpu; tags: <img/src=x>');
  await shows(tab, 'batches', '7 tasks wait for a free gpu');
  await shows(tab, 'batches', '5 waiting for an earlier batch');
  await checkEachView('shared');
  fanmill('cancel', String(batch));
  await shows(tab, 'batches', `because batch ${batch}`);
  worker.kill();
});

test('many slots are drawn as bands', async () => {
  start('fanmill-worker', '--name', 'large' + 'W'.repeat(150), '--slots', '70');
  await shows(tab, 'minute', 'Busy slots in the last minute');
  fanmill('cancel', '1');
  start('fanmill', 'cancel', '2');
  await shows(tab, 'verdict', 'was cancelled');
  await checkEachView('bands');
});

test('the batches of a pipeline stand under one heading', async () => {
  const name = 'genes/<img src=x>';
  const stages = [`${name}/split`, '0', `${name}/<script>align`, 'invalid', `${name}/merge`, '900'];
  const [first] = String(execFileSync('/usr/bin/python3', ['-c', SUBMIT_STAGES, ...stages],
                                      {env: {...env, PYTHONPATH: `${BUILD}/python`}})).split('\n');
  await shows(tab, 'batches', '2 of 3 batches ended');
  await shows(tab, 'batches', '8 of 9 tasks ended');
  await shows(tab, 'failures', '<script>align');
  const textsOf = selector => tab.evaluate(`[...document.querySelectorAll('${selector}')].map(e => e.textContent)`);
  assert.deepEqual(await textsOf('.pipeline h3'), [name]);
  assert.deepEqual(await textsOf('.stages b bdi'), ['split', '<script>align', 'merge']);
  assert.match(String(fanmill('status', '--json', first)), /"group": ?"fedcba9876543210"/);
  assert.doesNotMatch(String(fanmill('status', '--json', '1')), /"group"/);
  await checkEachView('pipeline');
});

test('an address without the key shows no data', async () => {
  const keyless = await browser.open(address.split('#')[0]);
  await shows(keyless, 'verdict', 'This address has no valid key');
  assert.doesNotMatch(await keyless.evaluate('document.body.textContent'), /large/);
  await keyless.close();
  await tab.send('Page.bringToFront');
});

test('the page names the part that is missing', async () => {
  fanmill('down', '--now');
  await shows(tab, 'verdict', 'No reply from the controller');
  await tab.screenshot('dashboard-outage');
  assert.deepEqual(await tab.faults(), []);
  dashboard.kill();
  await shows(tab, 'verdict', 'No reply from fanmill dashboard');
});

after(async () => {
  for (const child of children) child.kill('SIGKILL');
  await once(start('fanmill', 'down', '--now'), 'exit');
  await browser.close();
  rmSync(home, {recursive: true, force: true, maxRetries: 10});
});
