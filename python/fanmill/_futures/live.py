"""Fetches the output of running tasks, one task after the other (R146, R157)."""
from __future__ import annotations

import dataclasses
import time
from typing import Callable, Iterator

from .. import fanmill_pb2 as pb
from .._link import REPEAT_S, Link
from .._result import Result
from .backlog import Backlog
from .output import Output
from .schedule import Calls

_ROUND_S = 0.1
_PAUSE_PER_ROUND = 4  # on a large cluster, the rounds take a fifth of the time
_FIRST_BYTES = 4096

OnStall = Callable[[int, Output, str], None]  # takes the task, its output and its host


@dataclasses.dataclass
class _Attempt:
    chunk: int
    first: bytes  # of its output
    output: Output


class LiveOutput:
    """It has one request under way, and never waits for it."""

    def __init__(self, link: Link, batch: int, requests: Iterator[int], backlog: Backlog,
                 on_stall: OnStall) -> None:
        self._link = link
        self._batch = batch
        self._requests = requests
        self._backlog = backlog
        self._on_stall = on_stall
        self._attempts: dict[int, _Attempt] = {}  # by task
        self._rescued: dict[int, list[tuple[int, pb.OutputReply]]] = {}  # each with its offset
        self._old: dict[int, Calls] = {}  # the tasks of the last round
        self._round: list[int] = []
        self._asked: tuple[int, int] | None = None  # the request and its task
        self._message = pb.Envelope()  # of that request
        self._begun = self._due = 0.0

    def links(self) -> list[Link]:
        """Returns the link if a reply is due."""
        return [self._link] if self._asked else []

    def step(self) -> None:
        for message in self._link.receive() if self._asked else ():
            if self._asked and self._asked[0] in (message.output_reply.request,
                                                  message.activity_reply.request):
                self._on_reply(self._asked[1], message)
        now = time.monotonic()
        if now < self._due:
            return
        if self._asked:  # a new number would fetch the same bytes again
            if self._link.may_repeat():
                self._ask(self._message, *self._asked)
            return
        if not self._begun:
            running = self._backlog.started()
            self._round = [task for task in running if task in self._old]
            self._old, self._begun = running, now
            if self._round and self._backlog.has_ahead():  # the cluster may have another order
                request = pb.ActivityRequest(request=next(self._requests), batch=self._batch)
                return self._ask(pb.Envelope(activity_request=request), request.request, -1)
        while self._round:
            if (task := self._round.pop()) in self._old:  # otherwise it has ended meanwhile
                peek = self._request_for(task, next(self._requests))
                return self._ask(pb.Envelope(output_request=peek), peek.request, task)
        self._asked, self._due = None, now + max(_ROUND_S, _PAUSE_PER_ROUND * (now - self._begun))
        self._begun = 0.0

    def rescue(self, task: int, ask: Callable[[pb.OutputRequest], pb.OutputReply]) -> None:
        """Keeps the unread output of a task, because its cancel discards that. For any thread."""
        request, replies = self._request_for(task, 0), []
        while (reply := ask(request)).stdout_bytes:
            offset = request.stdout_offset if reply.chunk == request.chunk else 0
            replies.append((offset, reply))
            request.chunk, request.stdout_offset = reply.chunk, offset + len(reply.stdout_bytes)
            if not reply.more:
                break
        if replies:
            self._rescued[task] = replies

    def finish(self, pack: Calls, result: Result) -> Output | None:
        """Shows the rest of the output of a task. Returns None if it has none."""
        task = result.task
        self._old.pop(task, None)
        if self._asked and self._asked[1] == task:
            self._asked, self._due = None, 0.0
        for offset, reply in self._rescued.pop(task, ()):
            output = self._output_of(task, pack, reply)
            output.add(reply.stdout_bytes[max(0, output.size - offset):])
        attempt = self._attempts.pop(task, None)
        if not result.stdout:
            return attempt.output if attempt else None
        if not attempt or not result.stdout.startswith(attempt.first):  # it was another attempt
            attempt = _Attempt(0, b"", Output(pack.job))
        attempt.output.add(result.stdout[attempt.output.size:], is_last=True)
        return attempt.output

    def _request_for(self, task: int, number: int) -> pb.OutputRequest:
        request = pb.OutputRequest(request=number, batch=self._batch, task=task)
        if attempt := self._attempts.get(task):
            request.chunk, request.stdout_offset = attempt.chunk, attempt.output.size
        return request

    def _ask(self, message: pb.Envelope, number: int, task: int) -> None:
        self._link.send(message)
        self._message = message
        self._asked, self._due = (number, task), time.monotonic() + REPEAT_S

    def _on_reply(self, task: int, message: pb.Envelope) -> None:
        self._asked, self._due = None, 0.0
        for running in message.activity_reply.tasks:
            self._backlog.start(running.task)
        reply = message.output_reply
        if reply.state != pb.OutputReply.RUNNING or not reply.stdout_bytes:
            return
        output = self._output_of(task, self._old[task], reply)
        output.add(reply.stdout_bytes)
        if reply.more:
            self._round.insert(0, task)
        if output.stall:
            self._on_stall(task, output, reply.host)
            output.stall = None

    def _output_of(self, task: int, pack: Calls, reply: pb.OutputReply) -> Output:
        if task not in self._attempts or self._attempts[task].chunk != reply.chunk:
            self._attempts[task] = _Attempt(reply.chunk, reply.stdout_bytes[:_FIRST_BYTES],
                                            Output(pack.job))
        return self._attempts[task].output
