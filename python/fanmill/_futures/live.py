"""Fetches the output of running tasks, one task after the other (R157)."""
from __future__ import annotations

import time
from typing import Callable, Iterator

from .. import fanmill_pb2 as pb
from .._connection import REPEAT_S, Link
from .._result import Result
from .backlog import Backlog
from .output import Output
from .schedule import Calls

_ROUND_S = 0.1
_PAUSE_PER_ROUND = 4  # on a large cluster, the rounds take a fifth of the time

OnStall = Callable[[int, Output, str], None]  # takes the task, its output and its host


class LiveOutput:
    """It has one request under way, and never waits for it."""

    def __init__(self, link: Link, batch: int, requests: Iterator[int], backlog: Backlog,
                 on_stall: OnStall) -> None:
        self._link = link
        self._batch = batch
        self._requests = requests
        self._backlog = backlog
        self._on_stall = on_stall
        self._outputs: dict[int, tuple[int, bytes, Output]] = {}  # the chunk and the first bytes
        self._old: dict[int, Calls] = {}  # the tasks of the last round
        self._round: list[tuple[int, Calls]] = []
        self._asked: tuple[int, int, Calls] | None = None  # the request, the task and its pack
        self._begun = self._due = 0.0

    def links(self) -> list[Link]:
        """Returns the link if a reply is due."""
        return [self._link] if self._asked else []

    def step(self) -> None:
        if self._asked:
            for message in self._link.receive():
                if self._asked and message.output_reply.request == self._asked[0]:
                    self._on_reply(*self._asked[1:], message.output_reply)
        now = time.monotonic()
        if now < self._due:
            return
        if not self._round and not self._begun:
            running = self._backlog.started()
            self._round = [entry for entry in running.items() if entry[0] in self._old]
            self._old, self._begun = running, now
        while self._round:
            task, pack = self._round.pop()
            if task in self._old:  # otherwise it has ended during the round
                return self._ask(task, pack)
        self._asked, self._due = None, now + max(_ROUND_S, _PAUSE_PER_ROUND * (now - self._begun))
        self._begun = 0.0

    def finish(self, pack: Calls, result: Result) -> Output | None:
        """Shows the rest of the output of a task. Returns None if it has none."""
        self._old.pop(result.task, None)
        if self._asked and self._asked[1] == result.task:
            self._asked, self._due = None, 0.0
        _, first, output = self._outputs.pop(result.task, (0, b"", None))
        if result.stdout:
            if not output or not result.stdout.startswith(first):  # it was another attempt
                output = Output(pack.job)
            output.add(result.stdout[output.size:], is_last=True)
        return output

    def _ask(self, task: int, pack: Calls) -> None:
        chunk, _, output = self._outputs.get(task, (0, b"", None))
        request = pb.OutputRequest(request=next(self._requests), batch=self._batch, task=task,
                                   chunk=chunk, stdout_offset=output.size if output else 0)
        self._link.send(pb.Envelope(output_request=request))
        self._asked, self._due = (request.request, task, pack), time.monotonic() + REPEAT_S

    def _on_reply(self, task: int, pack: Calls, reply: pb.OutputReply) -> None:
        self._asked, self._due = None, 0.0
        if reply.state != pb.OutputReply.RUNNING or not reply.stdout_bytes:
            return
        if task not in self._outputs or self._outputs[task][0] != reply.chunk:
            self._outputs[task] = reply.chunk, reply.stdout_bytes[:4096], Output(pack.job)
        output = self._outputs[task][2]
        output.add(reply.stdout_bytes)
        if reply.more:
            self._round.insert(0, (task, pack))
        if output.stall:
            self._on_stall(task, output, reply.host)
            output.stall = None
