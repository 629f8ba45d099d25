// Adds to the timeline what a picture cannot do: it describes one attempt, and it zooms. The page
// is complete without it. It writes only text nodes, so user data never becomes markup.
(() => {
  'use strict';
  const plot = document.getElementById('plot');
  const pictures = [...document.querySelectorAll('svg[data-rows]')];
  if (!pictures.length) return;
  const read = document.getElementById('read');
  const over = plot.querySelector('.over');
  const axis = plot.querySelector('.axis');
  const wholeAxis = [...axis.children];
  const width = pictures[0].viewBox.baseVal.width;
  const unit = plot.dataset.us / 1e6 / width;
  const fates = ['succeeded', 'failed', 'failed and was retried'];
  // Events and absences, with their places before any zoom.
  const marks = [...plot.querySelectorAll('.mark,.away')].map(element => {
    const from = parseFloat(element.style.left) * width / 100;
    return {element, from, to: from + parseFloat(element.style.width || 0) * width / 100};
  });
  // The slots that ran at least one attempt. RowData in slot_pictures.cc writes the numbers.
  const rows = pictures.flatMap(svg => JSON.parse(svg.dataset.rows).map((numbers, slot, all) => {
    const bars = [];
    for (let i = 0, to = 0, task = 0; i < numbers.length; i += 4) {
      const from = to + numbers[i];
      to = from + numbers[i + 1];
      task += numbers[i + 2];
      bars.push({from, to, task, fate: fates[numbers[i + 3]]});
    }
    const worker = svg.closest('.strip').querySelector('b').textContent;
    return {svg, worker, slot, slots: all.length, bars};
  })).filter(row => row.bars.length);
  const frame = document.createElement('div');
  frame.className = 'here';
  let low = 0, high = width, row = 0, bar = 0, dragFrom = null;

  const clamp = (value, least, most) => Math.max(least, Math.min(most, value));
  const percent = at => clamp(100 * (at - low) / (high - low), 0, 100);
  const chosen = () => rows[row].bars[bar];
  const middle = () => (chosen().from + chosen().to) / 2;
  const barAt = at => Math.max(0, rows[row].bars.findLastIndex(each => each.from <= at));

  function span(seconds) {
    if (seconds < 0.9995) return +(seconds * 1e3).toPrecision(3) + ' ms';
    if (seconds < 99.95) return +seconds.toPrecision(3) + ' s';
    return Math.floor(seconds / 60) + ' min ' + (seconds % 60).toFixed(1) + ' s';
  }

  function place(element, from, to) {
    element.style.display = to < low || from > high ? 'none' : '';
    element.style.left = percent(from) + '%';
    element.style.width = percent(to) - percent(from) + '%';
  }

  function rowBox({svg, slot, slots}) {
    const box = svg.getBoundingClientRect();
    return {top: box.top + slot * box.height / slots, height: box.height / slots};
  }

  function describe() {
    const {from, to, task, fate} = chosen(), {top, height} = rowBox(rows[row]);
    place(frame, from, to);
    frame.style.top = top - over.getBoundingClientRect().top - 1 + 'px';
    frame.style.height = height + 2 + 'px';
    over.append(frame);
    const worker = document.createElement('bdi');
    worker.textContent = rows[row].worker;
    read.className = '';
    const slot = 'wide' in plot.dataset ? '' : `, slot ${rows[row].slot + 1}`;
    read.replaceChildren(`Task ${task} on `, worker, `${slot}: started at ` +
        `${span(from * unit)}, ran for ${span((to - from) * unit)}, ${fate}.`);
  }

  function zoomedAxis() {
    const seconds = (high - low) * unit, power = 10 ** Math.floor(Math.log10(seconds / 5));
    const step = [1, 2, 5, 10].map(factor => factor * power).find(each => seconds / each <= 6);
    const ticks = [];
    for (let i = Math.ceil(low * unit / step); i * step <= high * unit; ++i) {
      const tick = document.createElement('span'), left = percent(i * step / unit);
      tick.className = left < 6 ? 'first' : left > 94 ? 'last' : '';
      tick.style.left = left + '%';
      tick.textContent = +(i * step).toFixed(6) + ' s';
      ticks.push(tick);
    }
    return ticks;
  }

  function show(from, to) {
    const size = clamp(to - from, width / 2000, width);
    low = clamp(from, 0, width - size);
    high = low + size;
    for (const svg of pictures) {
      svg.setAttribute('viewBox', `${low} 0 ${size} ${svg.viewBox.baseVal.height}`);
    }
    for (const mark of marks) place(mark.element, mark.from, mark.to);
    axis.replaceChildren(...(size === width ? wholeAxis : zoomedAxis()));
    if (frame.isConnected) describe();
  }

  function zoom(factor) {
    const at = middle();
    show(at - (at - low) * factor, at + (high - at) * factor);
  }

  function changeRow(by) {
    const at = middle();
    row = clamp(row + by, 0, rows.length - 1);
    bar = barAt(at);
  }

  function timeAt(event) {
    const area = over.getBoundingClientRect();
    return low + (event.clientX - area.left) / area.width * (high - low);
  }

  function point(event) {
    const found = rows.map(rowBox).findIndex(
        ({top, height}) => event.clientY >= top && event.clientY < top + height);
    if (found < 0 || timeAt(event) < low) return;
    row = found;
    bar = barAt(timeAt(event));
    describe();
  }

  plot.addEventListener('pointermove', event => {
    if (dragFrom === null) return point(event);
    place(frame, Math.min(dragFrom, timeAt(event)), Math.max(dragFrom, timeAt(event)));
  });
  plot.addEventListener('pointerdown', event => {
    point(event);
    if (event.pointerType === 'mouse' && event.button === 0) dragFrom = timeAt(event);
  });
  addEventListener('pointerup', event => {
    const from = dragFrom, to = timeAt(event);
    dragFrom = null;
    if (from === null || Math.abs(to - from) < (high - low) / 100) return;
    show(Math.min(from, to), Math.max(from, to));
  });
  plot.addEventListener('dblclick', () => show(0, width));
  plot.addEventListener('keydown', event => {
    const act = {
      ArrowRight: () => { if (frame.isConnected) bar = Math.min(rows[row].bars.length - 1, bar + 1); },
      ArrowLeft: () => { bar = Math.max(0, bar - 1); },
      ArrowDown: () => changeRow(1),
      ArrowUp: () => changeRow(-1),
      Home: () => { bar = 0; },
      End: () => { bar = rows[row].bars.length - 1; },
      '+': () => zoom(0.5),
      '=': () => zoom(0.5),
      '-': () => zoom(2),
      Escape: () => show(0, width),
    }[event.key];
    if (!act || event.ctrlKey || event.altKey || event.metaKey) return;
    event.preventDefault();
    act();
    const half = (high - low) / 2;
    if (chosen().to < low || chosen().from > high) show(middle() - half, middle() + half);
    describe();
  });
  addEventListener('resize', () => show(low, high));

  plot.tabIndex = 0;
  plot.setAttribute('role', 'application');
  plot.setAttribute('aria-roledescription', 'timeline');
  plot.setAttribute('aria-label', 'Tasks by slot and time');
  plot.setAttribute('aria-describedby', 'read');
  plot.style.touchAction = 'pan-y pinch-zoom';
  plot.style.userSelect = 'none';
  read.hidden = false;
  read.className = 'soft';
  read.textContent = 'Point at a task, or use the arrow keys. To zoom, drag across the picture or ' +
      'press + and −. Esc shows the whole batch.';
})();
