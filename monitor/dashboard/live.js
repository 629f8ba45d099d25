// Reads /state once a second and draws it. Strings become text nodes, never markup.
(() => {
  'use strict';
  const MINUTE = 60, STALE_SECONDS = 10, EVENTS_SHOWN = 12;

  // ---- Elements
  const byId = id => document.getElementById(id);
  const into = (id, ...inner) => byId(id).replaceChildren(...inner.filter(Boolean));
  function make(what, attributes = {}, ...inner) {
    const [tag, ...classes] = what.split('.');
    const element = tag === 'svg' || tag === 'path' ?
      document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
    element.classList.add(...classes);
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
    element.append(...inner.filter(Boolean));
    return element;
  }
  const userText = text => make('bdi', {}, text);
  const ownerName = owner => owner ? userText(owner) : '(no owner)';
  const path = (classes, d) => d && make('path.' + classes, {d});
  const picture = (width, height, label, ...paths) => make('svg',
    {viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label}, ...paths);

  // ---- Words
  const number = n => Math.round(n).toLocaleString('en');
  const count = (n, noun) => `${number(n)} ${noun}${Math.round(n) === 1 ? '' : noun.endsWith('ch') ? 'es' : 's'}`;
  const sum = (list, of) => list.reduce((total, each) => total + of(each), 0);
  const date = seconds => new Date(seconds * 1000);
  const clock = seconds => date(seconds).toTimeString().slice(0, 8);
  const day = seconds => date(seconds).toLocaleDateString('en', {month: 'short', day: 'numeric'});
  // A time that is far away has no seconds, and may need its day.
  function moment(seconds, now) {
    if (Math.abs(seconds - now) < 600) return clock(seconds);
    return clock(seconds).slice(0, 5) + (day(seconds) === day(now) ? '' : ' on ' + day(seconds));
  }
  function span(seconds) {
    if (seconds < 0.0995) return Math.round(seconds * 1000) + ' ms';
    if (seconds < 9.95) return seconds.toFixed(1) + ' s';
    const s = Math.round(seconds), minutes = Math.round(s / 60), hours = Math.round(s / 3600);
    if (s < 60) return s + ' s';
    if (s < 600) return `${Math.floor(s / 60)} min ${s % 60} s`;
    if (minutes < 60) return minutes + ' min';
    return hours < 48 ? `${Math.floor(minutes / 60)} h ${minutes % 60} min` : count(hours / 24, 'day');
  }
  const perSecond = rate => rate >= 9.95 || !rate ? number(rate) : rate.toFixed(rate < 0.095 ? 2 : 1);
  const shareOf = batch => batch.curve.at(-1)?.[1] ?? 0;
  const percent = batch => Math.min(99, Math.floor(shareOf(batch) * 100)) + '%';
  const isRunning = batch => batch.phase === 'running' && batch.curve.length > 0;

  function axis(from, to) {
    const steps = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 21600, 43200, 86400];
    const step = steps.find(each => (to - from) / each <= 7) ?? Math.ceil((to - from) / 7 / 86400) * 86400;
    const offset = date(from).getTimezoneOffset() * 60, line = make('div.axis', {'aria-hidden': true});
    for (let i = Math.ceil((from - offset) / step); i * step + offset <= to; ++i) {
      const at = i * step + offset, left = (at - from) / (to - from) * 100;
      const classes = (i % 2 ? '.odd' : '') + (left < 4 ? '.first' : left > 96 ? '.last' : '');
      const label = step >= 86400 ? day(at) : clock(at).slice(0, step < 60 ? 8 : 5);
      line.append(make('span' + classes, {style: `left:${left}%`}, label));
    }
    return line;
  }

  // ---- The headline
  function verdict(state) {
    const outage = state.outages[0], running = state.batches.filter(isRunning);
    if (outage) return [`No reply from the ${outage.part} since ${moment(outage.since, state.at)}`];
    if (state.more_unfinished) {
      const unfinished = state.batches.filter(batch => !batch.ended).length + state.more_unfinished;
      return [`${count(unfinished, 'batch')} are running or waiting`];
    }
    if (running.length) {
      const subject = running.length === 1 ? userText(running[0].name) : count(running.length, 'batch');
      if (running.every(batch => batch.eta)) {
        const end = Math.max(...running.map(batch => batch.eta.likely));
        return [subject, ` will end at about ${moment(end, state.at)}, in ${span(Math.max(1, end - state.at))}`];
      }
      const paused = running.filter(batch => batch.paused).length;
      if (paused === running.length) return [subject, paused === 1 ? ' is paused' : ' are paused'];
      if (paused) {
        const rest = running.length - paused;
        return [`${count(rest, 'batch')} ${rest === 1 ? 'is' : 'are'} running, ` +
          `and ${paused} ${paused === 1 ? 'is' : 'are'} paused`];
      }
      if (running.length > 1) return [subject, ' are running'];
      return [subject, running[0].waiting ? ' is waiting' : ' is running'];
    }
    const open = state.batches.filter(batch => !batch.ended), last = state.batches.at(-1);
    if (open.length === 1) {
      return [userText(open[0].name), open[0].phase === 'draining' ? ' is being cancelled' : ' has not started yet'];
    }
    if (open.length) return [`${count(open.length, 'batch')} are waiting`];
    if (!last) return [state.slots ? 'The cluster is ready for a batch' : 'The cluster has no workers'];
    if (last.phase === 'cancelled') return [userText(last.name), ' was cancelled'];
    return [userText(last.name), last.failed ? ` ended with ${count(last.failed, 'failed task')}` : ' is done'];
  }

  // ---- Batches
  // The share of the work that is done, and a fan from there to the expected end.
  function progressChart(batch, now) {
    const end = Math.max(batch.eta?.most ?? now + (now - batch.started) / 2, now + 0.1);
    const x = at => +((at - batch.started) / (end - batch.started) * 100).toFixed(2);
    const left = x(now), top = 100 - shareOf(batch) * 100;
    const curve = 'M' + batch.curve.map(([at, share]) => `${x(at)} ${100 - share * 100}`).join('L') + `H${left}`;
    // The label takes a corner that the curve and the fan leave free.
    const corner = left > 50 && top > 50 ? 'left:0;top:6px' : 'right:6px;bottom:6px;text-align:right';
    return [
      make('div.chart.progress', {},
        picture(100, 100, 'The share of the work that is done, over time',
          path('area', curve + 'V100H0z'),
          batch.eta && path('fan', `M${left} ${top}L${x(batch.eta.least)} 0H${x(batch.eta.most)}z`),
          batch.eta && path('ahead', `M${left} ${top}L${x(batch.eta.likely)} 0`),
          path('curve', curve), path('goal', 'M0 0H100')),
        make('span.dot', {style: `left:${left}%;top:${top}%`}),
        make('span.label', {style: corner}, make('b', {}, percent(batch) + ' of the work'),
          make('span.soft', {}, `${number(batch.ok + batch.failed)} of ${count(batch.tasks, 'task')}`))),
      axis(batch.started, end)];
  }

  function progressBar(batch) {
    const part = (fate, tasks) => make('i.' + fate, {style: `width:${tasks / Math.max(1, batch.tasks) * 100}%`});
    return [make('div.bar', {}, part('ok', batch.ok), part('failed', batch.failed)),
      make('small', {}, `${number(batch.ok + batch.failed)} of ${count(batch.tasks, 'task')} ended`)];
  }

  function outlook(batch, now) {
    if (batch.paused) return make('b', {}, 'paused');
    if (batch.eta) {
      const band = `, 9 times in 10 between ${moment(batch.eta.least, now)} and ${moment(batch.eta.most, now)}`;
      return make('span', {}, make('b', {}, span(Math.max(1, batch.eta.likely - now)) + ' to go'),
        make('span.soft', {}, band));
    }
    const words = {running: batch.sealed ? 'the end is not known yet' : 'more tasks may follow',
      forming: 'not started', ready: 'starting', draining: 'being cancelled', failed: 'ended'};
    const after = batch.elapsed_s ? ' after ' + span(batch.elapsed_s) : '';
    return make('span.soft', {}, (words[batch.phase] ?? batch.phase) + after,
      batch.cancel_reason && ', because ' + batch.cancel_reason);
  }

  function batchBlock(batch, now) {
    return make('div.batch', {},
      make('div.line', {}, make('b', {}, userText(batch.stage || batch.name)),
        batch.name !== 'Batch ' + batch.batch && make('small', {}, 'batch ' + batch.batch),
        batch.owner && !batch.group && make('small', {}, 'by ', userText(batch.owner)), outlook(batch, now),
        batch.failed && make('span.red', {}, number(batch.failed) + ' failed')),
      batch.options && !batch.ended && make('p.soft', {}, make('code', {}, userText(batch.options))),
      ...[batch.waiting, ...batch.held_back, ...batch.set_aside].filter(Boolean)
        .map(text => make('p', {}, userText(text))),
      ...isRunning(batch) && !batch.group ? progressChart(batch, now) : progressBar(batch));
  }

  function pipelineBlock(group, state) {
    const pipeline = state.pipelines.find(each => each.group === group);
    const stages = state.batches.filter(batch => batch.group === group), more = pipeline.batches - stages.length;
    return make('div.batch.pipeline', {},
      make('div.line', {}, make('h3', {}, userText(pipeline.name || 'Pipeline')),
        stages[0].owner && make('small', {}, 'by ', userText(stages[0].owner)),
        make('span.soft', {}, `${number(pipeline.ended_batches)} of ${count(pipeline.batches, 'batch')} ended`),
        pipeline.failed && make('span.red', {}, number(pipeline.failed) + ' failed')),
      ...progressBar(pipeline),
      make('div.stages', {}, ...stages.map(batch => batchBlock(batch, state.at)),
        more && make('p.soft', {}, count(more, 'more batch'))));
  }

  function drawBatches(state) {
    const running = state.batches.filter(isRunning);
    const order = [...running, ...state.batches.filter(batch => !batch.ended && !isRunning(batch)),
      ...state.batches.filter(batch => batch.ended).reverse()];
    byId('batches').classList.toggle('several', running.length > 1);
    // A pipeline takes the place of its first batch.
    const blockOf = batch => !batch.group ? batchBlock(batch, state.at) :
      batch === order.find(each => each.group === batch.group) && pipelineBlock(batch.group, state);
    into('batches', ...order.map(blockOf),
      !order.length && make('p.soft', {}, 'There is no batch. To submit one: ', make('code', {}, 'fanmill submit')),
      state.more_batches && make('div.batch', {},
        make('p.cap', {}, `${number(state.more_batches)} more: `, make('code', {}, 'fanmill list')),
        ...state.queues.map(queue => make('p', {}, make('b', {}, ownerName(queue.owner)), ': ', queue.text))));
  }

  // ---- Owners and resources
  const share = (part, whole, fill, ...words) => make('div.share', {}, make('div.line', {}, ...words),
    make('div.bar', {}, make('i.' + fill, {style: `width:${Math.min(100, part / Math.max(1, whole) * 100)}%`})));

  function drawShares(state) {
    const {owners, resources, more_owners: more} = state, slots = resources[0].offered;
    const scarce = resources.filter(each => each.waiting_batches);
    byId('shares').hidden = !state.shared || state.outages.some(outage => outage.part === 'ventilator');
    into('holders', ...owners.length === 1 ?
      [ownerName(owners[0].owner), ` holds ${number(owners[0].slots)} of ${count(slots, 'slot')}`] :
      [owners.length ? `${owners.length + more} owners share the slots` : 'No task holds a slot']);
    into('owners', ...owners.map(each => share(each.slots, slots, 'ok',
      make('b', {}, ownerName(each.owner)), make('span.soft', {}, each.text))),
    more && make('p.cap', {}, count(more, 'more owner')));
    into('scarce', !scarce.length ? 'No resource is scarce' :
      'Tasks wait for ' + scarce.map(each => each.name === 'cpus' ? 'slots' : each.name).join(' and '));
    into('resources', ...resources.map(each => share(each.used, each.offered, each.waiting_batches ? 'overdue' : 'ok',
      make('span', {}, each.text), each.waiting_batches &&
        make('span.soft', {}, `scarce for ${count(each.waiting_batches, 'batch')}`))));
  }

  // ---- Throughput and failures
  function drawThroughput(state) {
    const rateOf = (steps, of) => sum(steps, of) / (sum(steps, step => step.to - step.from) || 1);
    const all = step => step.ok + step.failed, steps = state.throughput;
    const most = Math.max(0, ...steps.map(step => rateOf([step], all)));
    // Rare ends need a longer window.
    const window = sum(steps.slice(-5), all) >= 10 || !state.busy ? steps.slice(-5) : steps;
    const rate = rateOf(window, all);
    let ok = '', failed = '';
    for (const step of steps) {
      const from = Math.max(0, step.from - state.at + MINUTE), width = (step.to - state.at + MINUTE - from) * 0.85;
      const height = of => rateOf([step], of) / most * 100, below = step.ok && height(each => each.ok);
      const above = Math.max(3, height(each => each.failed));
      if (step.ok) ok += `M${from} 100v${-below}h${width}V100z`;
      if (step.failed) failed += `M${from} ${100 - below}v${-above}h${width}v${above}z`;
    }
    into('rate', rate ? `${perSecond(rate)} attempts a second` : 'No attempt has ended lately');
    into('throughput', make('div.chart', {},
      picture(MINUTE, 100, 'Ended attempts in each second', path('blue', ok), path('bad', failed))),
    make('small', {}, 'the last minute' + (most ? `; at most ${perSecond(most)} a second` : '')));
  }

  function failureRow(cause, batch) {
    const hosts = cause.hosts.flatMap((host, i) => [i && ', ', number(host.attempts) + ' on ', userText(host.name),
      ...(host.items ? [' with ', userText(host.items)] : [])]);
    const repeated = cause.failed ? `; ${number(cause.repeated)} of them retried` : '; retried';
    return make('tr', {}, make('td.n', {}, number(cause.failed + cause.repeated)),
      make('td', {},
        make('span', {}, batch && userText(batch.name), batch && ': ', cause.why,
          cause.repeated && make('span.soft', {}, repeated)),
        cause.line && make('code', {}, userText(cause.line)),
        make('small', {}, ...hosts, cause.more_hosts && ` and ${count(cause.more_hosts, 'more host')}`)));
  }

  function drawFailures(state) {
    const {failures, causes, failed_attempts: attempts, skipped_tasks: skipped} = state;
    const isClear = state.batches.length === 1 ||
      (state.batches.filter(isRunning).length === 1 && !state.pipelines.length);
    const batchOf = cause => !isClear && state.batches.find(batch => batch.batch === cause.batch);
    into('why', attempts ? count(attempts, 'attempt') + ' failed' : 'No attempt has failed',
      skipped && ` and ${count(skipped, 'task')} never ran`, causes && `, for ${count(causes, 'cause')}`);
    into('failures',
      causes && make('table', {}, make('tbody', {}, ...failures.map(cause => failureRow(cause, batchOf(cause))))),
      causes > failures.length && make('small', {}, count(causes - failures.length, 'more cause')));
  }

  // ---- Workers. The times of bars and bands count from now, which is the right edge.
  function slotPaths(worker, x) {
    const bars = {idle: '', b: '', a: '', g: '', f: '', o: ''}, ticks = {g: '', f: ''};
    worker.bars.forEach((slot, row) => {
      const y = row * 13 + 6.5;
      bars.idle += `M0 ${y}H${x(0)}`;
      for (const [from, to, fate, nth] of slot.filter(bar => x(bar[1]) > 0)) {
        const kind = {overdue: 'o', failed: 'f', repeated: 'g'}[fate] ?? (nth % 2 ? 'a' : 'b');
        bars[kind] += `M${x(from)} ${y}H${x(to)}`;
        if (kind in ticks) ticks[kind] += `M${x(to)} ${y - 6}v12`;
      }
    });
    return [...Object.entries(bars).map(([kind, d]) => path(kind, d)),
      ...Object.entries(ticks).map(([kind, d]) => path(kind + '.t', d))];
  }

  function bandPaths(worker, x, height) {
    const steps = worker.band.map(([at, busy]) => `V${height * (1 - Math.min(1, busy / worker.slots))}H${x(at)}`);
    return [path('room', `M0 0H${x(0)}V${height}H0z`),
      steps.length && path('blue', `M${x(worker.band[0][0])} ${height}${steps.join('')}V${height}z`)];
  }

  function workerBlock(worker, now) {
    const x = at => Math.round(Math.min(MINUTE, Math.max(0, at + MINUTE)) * 1000);
    const rows = worker.bars ? worker.slots : 2.5, busy = `${number(worker.busy)} of ${number(worker.slots)} busy`;
    const fate = worker.death ? `died (${worker.death}) at` : 'gone since';
    const state = worker.gone ? `${fate} ${clock(worker.gone)}` :
      worker.draining ? busy + ', draining' : worker.ready ? busy : 'joining';
    return make('div.worker', {},
      make('div.who', {}, make('b', {}, userText(worker.name)), make('span', {}, state),
        !worker.gone && worker.rate && make('span', {}, perSecond(worker.rate) + '/s'),
        !worker.gone && worker.offer && make('span.offer', {}, userText(worker.offer))),
      make('div.picture', {style: `--rows:${rows}`},
        picture(x(0), rows * 13, 'The slots in the last minute',
          ...worker.bars ? slotPaths(worker, x) : bandPaths(worker, x, rows * 13)),
        worker.gone && make('div.dead', {style: `--from:${x(worker.gone - now) / x(0) * 100}%`})));
  }

  function drawWorkers(state) {
    const hasBars = state.workers.some(worker => worker.bars);
    const overdue = sum(state.workers, worker => sum(worker.bars ?? [], slot => slot.at(-1)?.[2] === 'overdue'));
    into('minute', !state.workers.length ? 'No worker is connected' :
      overdue ? `${count(overdue, 'task')} ${overdue === 1 ? 'runs' : 'run'} far longer than expected` :
        hasBars ? 'The last minute, slot by slot' : 'Busy slots in the last minute');
    byId('legend').hidden = !hasBars;
    into('workers', ...state.workers.map(worker => workerBlock(worker, state.at)),
      state.workers.length && axis(state.at - MINUTE, state.at),
      state.more_workers && make('p.cap', {},
        `These workers were the least busy. The cluster has ${number(state.more_workers)} more.`));
  }

  // ---- The whole page
  // Screen readers announce each change of the notices, so the same text stays in place.
  function drawNotices(notices) {
    if (byId('notices').textContent !== notices.join('')) into('notices', ...notices.map(text => make('p', {}, text)));
  }

  function drawEvents(state) {
    into('happened', state.events.length ? 'What happened' : 'Nothing has happened yet');
    into('events', ...state.events.slice(-EVENTS_SHOWN).reverse().map(event => make('li', {},
      make('time', {}, state.at - event.at < 43200 ? clock(event.at) : day(event.at)),
      make(event.bad ? 'span.alarm' : 'span', {}, userText(event.subject), ' ', event.text))));
  }

  function draw(state) {
    const running = state.batches.find(isRunning), isCutOff = state.outages[0]?.part === 'controller';
    const age = Date.now() / 1000 - lastNews;
    into('verdict', ...verdict(state));
    into('now', clock(state.at));
    into('counts', !isCutOff && `${number(state.busy)} of ${count(state.slots, 'slot')} busy`);
    drawNotices([...state.outages.map(outage => outage.why[0].toUpperCase() + outage.why.slice(1)),
      ...age > STALE_SECONDS ? [`The dashboard has had no new data since ${clock(state.at)}.`] : []]);
    for (const part of [drawBatches, drawShares, drawThroughput, drawFailures, drawWorkers, drawEvents]) part(state);
    byId('main').hidden = byId('pause').hidden = false;
    byId('main').classList.toggle('stale', isCutOff);
    document.title = running && !isCutOff ? `${percent(running)} ${running.name}` : 'Fanmill';
  }

  function drawFault(headline, advice) {
    into('verdict', headline);
    into('counts');
    drawNotices([advice]);
    byId('main').classList.add('stale');
    document.title = 'Fanmill';
  }

  let isPaused = false, lastAt = 0, lastNews = 0;
  async function refresh() {
    // The key follows # in the address, so the browser sends it only in this header.
    const headers = {Authorization: 'Bearer ' + location.hash.replace(/\W/g, '')};
    const reply = await fetch('/state', {headers, signal: AbortSignal.timeout(5000)}).catch(() => null);
    const state = reply?.ok && await reply.json().catch(() => null);
    if (reply?.status === 401) {
      drawFault('This address has no valid key',
        'Open the whole address that fanmill dashboard printed, with the part after #. ' +
        'The key changes at each start, unless you pass --page-key FILE.');
    } else if (!state) {
      drawFault('No reply from fanmill dashboard',
        'The command has ended, or the connection to it is lost. This page keeps trying.');
    } else if (!isPaused) {
      if (state.at !== lastAt) [lastAt, lastNews] = [state.at, Date.now() / 1000];
      draw(state);
    }
  }
  async function loop() {
    try {
      if (!isPaused && !document.hidden) await refresh();
    } finally {
      setTimeout(loop, 1000 - Date.now() % 1000);
    }
  }
  byId('pause').addEventListener('click', () => {
    isPaused = !isPaused;
    into('pause', isPaused ? 'Unfreeze' : 'Freeze');
  });
  loop();
})();
