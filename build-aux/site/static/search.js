// Lets the theme's search work without a web server, and find options and pasted messages.

// A page from the disk may neither fetch the index nor start a worker from a file. It may load a script with both.
const isFromDisk = location.protocol === 'file:';
if (isFromDisk) {
  document.write(`<script src="${new URL('search/search_index.js', document.currentScript.src)}"></script>`);
}

window.Worker = class extends Worker {
  constructor(address) {
    super(isFromDisk ? URL.createObjectURL(new Blob([searchWorkerSource])) : address);
    this.addEventListener('message', reply => preferGuides(reply.data.data?.items ?? []));
  }

  postMessage(message) {
    const isQuery = typeof message.data === 'string';
    // By default, the index drops common words, such as those of --after and --on.
    if (!isQuery) message.data.options.pipeline = message.data.config.pipeline = ['trimmer'];
    super.postMessage(isQuery ? {...message, data: withoutOperators(message.data)} : message);
  }
};

// The short titles of the reference would outrank the guides. Each page is a list of hits, with the best one first.
function preferGuides(pages) {
  for (const hit of pages.flat()) {
    if (/reference\/|performance\/|PERFORMANCE|INSTALL/.test(hit.location)) hit.score *= 0.7;
  }
  pages.sort((a, b) => b[0].score - a[0].score);
}

// The search would read the punctuation of "--send" or "fanmill: batch 3" as operators, and find nothing.
// A * stands in for a hyphen, and lets a longer word match its plural too.
function withoutOperators(query) {
  const words = query.match(/\+?\w+([.-]\w+)*/g) ?? [];
  return words.map(word => word.replaceAll('-', '*') + (word.length > 3 ? '*' : '')).join(' ');
}
