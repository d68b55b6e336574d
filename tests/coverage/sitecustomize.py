"""A killed process writes no counters. With this folder in PYTHONPATH, scripts kill chronikd through dump.c."""

import contextlib
import os
import signal
import subprocess

send = subprocess.Popen.send_signal


def send_signal(process, number):
    with contextlib.suppress(OSError):
        if number == signal.SIGKILL and os.readlink(f'/proc/{process.pid}/exe').endswith('/coverage/bin/chronikd'):
            send(process, signal.SIGUSR2)
            number = signal.SIGCONT
    send(process, number)


subprocess.Popen.send_signal = send_signal
