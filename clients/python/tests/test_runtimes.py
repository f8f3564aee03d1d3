"""Runs each function of programs.py in its own interpreter, because they fork or monkey-patch."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from support import TIMEOUT

import leasehold


@pytest.mark.parametrize(
    ("program", "runtime"),
    [
        ("fork_inside_a_lock", "threads"),
        ("fork_inside_a_lock", "gevent"),
        ("fork_without_hooks", "threads"),
        ("fork_after_a_lock", "threads"),
        ("fork_after_a_lock", "gevent"),
        ("fork_while_waiting", "threads"),
        ("fork_while_waiting", "gevent"),
        ("closing_descriptors_ends_a_hold", "threads"),
        ("closing_descriptors_between_holds", "threads"),
        ("closing_descriptors_during_a_poll", "threads"),
        ("closing_descriptors_during_a_wait", "threads"),
        ("closing_descriptors_before_a_fork", "threads"),
        ("closing_descriptors_before_the_exit", "threads"),
        ("process_pools", "threads"),
        ("greenlets_exclude_each_other", "gevent"),
        ("patch_after_first_use", "threads"),
        ("gevent_timeout", "gevent"),
        ("gevent_thread_pool", "gevent"),
        ("stop_from_a_signal_handler", "threads"),
        ("stop_from_a_signal_handler", "gevent"),
    ],
)
def test_program_succeeds(url, name, program, runtime):
    result = subprocess.run(
        [sys.executable, Path(__file__).with_name("programs.py"), runtime, program, name],
        env={**os.environ, "PYTHONPATH": str(Path(leasehold.__file__).parents[1])},
        capture_output=True,
        text=True,
        timeout=2 * TIMEOUT,
    )
    assert result.returncode == 0, result.stderr
    assert "Traceback" not in result.stderr
