// The site of the manual in a real browser, from the disk and from a web server.
import assert from 'node:assert/strict';
import {execFileSync} from 'node:child_process';
import {once} from 'node:events';
import {createReadStream, existsSync, readFileSync} from 'node:fs';
import {createServer} from 'node:http';
import {test} from 'node:test';
import {fileURLToPath, pathToFileURL} from 'node:url';
import {Browser} from './chromium.mjs';

const SCRIPT = fileURLToPath(new URL('../../manual', import.meta.url));
const SITE = new URL('.', pathToFileURL(execFileSync(SCRIPT, {encoding: 'utf8'}).trim()));
const SUMMARY = 'document.querySelector(".md-search-result__meta").textContent';
// Each query has to list its page among the first three.
const QUERIES = {
  'convert a folder': 'docs/RECIPES.html',
  'ssh hosts': 'docs/CLUSTER.html',
  'conda': 'docs/SOFTWARE.html',
  'pipeline three stages': 'docs/PIPELINES.html',
  'why did my task fail?': 'docs/OPERATING.html',
  'free the disk': 'docs/STORAGE.html',
  'resume a run': 'docs/CONTINUE.html',
  'lane_blocked': 'docs/reference/doctor.html',
  '--fresh': 'docs/CLUSTER.html',
  '--after-any': 'docs/reference/order.html',
  '--sink-state': 'docs/reference/commands.html',
  'FANMILL_MEMORY': 'docs/reference/resources.html',
  'fanmill: ignored 7 leftover files': 'docs/reference/pipeline-files.html',
};

const server = createServer((request, reply) => {
  if (request.url.endsWith('.js')) reply.setHeader('Content-Type', 'text/javascript');
  createReadStream(new URL(`.${request.url}`, SITE)).on('error', () => reply.writeHead(404).end()).pipe(reply);
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const browser = new Browser();

test('each link leads to a file and an anchor, and each block is formatted', () => {
  const pages = new Set([new URL('index.html', SITE).href]);
  for (const page of pages) {
    const html = readFileSync(new URL(page), 'utf8');
    assert.doesNotMatch(html, /```|\|---\||not-run/, page);
    assert.doesNotMatch(html, /<(?!a )[^>]*(href|src)="(\w+:)?\/\//, page);
    for (const [, link] of html.matchAll(/<\w[^>]* (?:href|src)="(?!https?:)([^"]+)"/g)) {
      const target = new URL(link, page);
      assert.ok(existsSync(target), `${page}: ${link}`);
      if (target.hash) assert.ok(readFileSync(target).includes(`id="${target.hash.slice(1)}"`), `${page}: ${link}`);
      if (target.pathname.endsWith('.html')) pages.add(target.href.split('#')[0]);
    }
  }
  assert.ok(pages.size > 70);
});

for (const [source, base] of [['the disk', SITE.href], ['a server', `http://127.0.0.1:${server.address().port}/`]]) {
  for (const [query, page] of Object.entries(QUERIES)) {
    await test(`from ${source}, the search finds: ${query}`, async () => {
      const tab = await browser.open(`${base}docs/reference/exit-codes.html`);
      await tab.evaluate('document.forms.search.query.focus()');
      await tab.until(`/Type to start/.test(${SUMMARY})`);
      await tab.send('Input.insertText', {text: query});
      await tab.press('End');
      await tab.until(`/matching/.test(${SUMMARY})`);
      const found = await tab.evaluate(`[...document.querySelectorAll('.md-search-result__item > a:first-child')]
          .slice(0, 3).map(link => link.href.split(/[?#]/)[0])`);
      assert.ok(found.includes(base + page), found.join(' '));
      assert.deepEqual(tab.errors, []);
      assert.deepEqual(tab.requests.filter(each => !each.startsWith(base) && !/^(data|blob):/.test(each)), []);
      await tab.close();
    });
  }
}

await browser.close();
server.close();
