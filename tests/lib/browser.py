"""Chromium without a window, driven over its debugging pipe: messages are JSON, with a NUL behind each."""

import base64
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

from .runner import skip

FLAGS = [
    '--headless',
    '--disable-gpu',
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--disable-extensions',
    '--disable-dev-shm-usage',
    '--hide-scrollbars',
    '--remote-debugging-pipe',
]
KEYS = {'Enter': (13, '\r'), 'Escape': (27, ''), 'Tab': (9, '')}


def find_chromium():
    """The program, or None."""
    return (
        os.environ.get('CHROMIUM')
        or shutil.which('chromium')
        or shutil.which('chromium-browser')
        or shutil.which('google-chrome')
    )


def need_chromium():
    """Installs it if that is possible. Without it or kcat, the script is skipped."""
    if not find_chromium() and os.geteuid() == 0 and shutil.which('apt-get'):
        quiet = {
            'stdin': subprocess.DEVNULL,
            'stdout': subprocess.DEVNULL,
            'stderr': subprocess.DEVNULL,
            'env': {**os.environ, 'DEBIAN_FRONTEND': 'noninteractive'},
        }
        install = ['apt-get', 'install', '-y', '-q', '--no-install-recommends', 'chromium']
        if subprocess.run(install, check=False, **quiet).returncode:
            subprocess.run(['apt-get', 'update', '-q'], check=False, **quiet) and subprocess.run(
                install, check=False, **quiet
            )
    if not find_chromium() or not shutil.which('kcat'):
        skip('chromium or kcat is missing')


class Browser:
    """One browser with a new profile; use it with `with`."""

    def __init__(self):
        self.profile = tempfile.mkdtemp(prefix='chronik-chromium-')
        from_us, self.to = os.pipe()
        self.get, to_us = os.pipe()

        def place():  # Chromium reads from 3 and writes to 4
            high = [os.dup(from_us), os.dup(to_us)]
            while min(high) < 5:
                high = [os.dup(fd) for fd in high]
            os.dup2(high[0], 3)
            os.dup2(high[1], 4)

        flags = FLAGS + (['--no-sandbox'] if os.geteuid() == 0 else [])
        self.process = subprocess.Popen(
            [find_chromium(), *flags, f'--user-data-dir={self.profile}', 'about:blank'],
            preexec_fn=place,  # noqa: PLW1509
            close_fds=False,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.close(from_us)
        os.close(to_us)
        self.buffer, self.number, self.pages = b'', 0, {}

    def receive(self, seconds):
        """The next message; None: there is none in that time."""
        end = time.monotonic() + seconds
        while b'\0' not in self.buffer:
            if not select.select([self.get], [], [], max(0, end - time.monotonic()))[0]:
                return None
            more = os.read(self.get, 1 << 20)
            if not more:
                raise RuntimeError('Chromium has ended')
            self.buffer += more
        text, self.buffer = self.buffer.split(b'\0', 1)
        return json.loads(text)

    def send(self, method, session=None, **parameters):
        self.number += 1
        text = {
            'id': self.number,
            'method': method,
            'params': parameters,
            **({'sessionId': session} if session else {}),
        }
        data = json.dumps(text).encode() + b'\0'
        while data:
            data = data[os.write(self.to, data) :]
        return self.number

    def call(self, method, session=None, **parameters):
        number = self.send(method, session, **parameters)
        while True:
            message = self.receive(60)
            if message is None:
                raise RuntimeError(f'Chromium does not answer {method}')
            if message.get('id') == number:
                if 'error' in message:
                    raise RuntimeError(f'{method}: {message["error"]}')
                return message['result']
            self.note(message)

    def note(self, message):
        page = self.pages.get(message.get('sessionId'))
        if page:
            page.note(message)

    def page(self, **options):
        return Page(self, **options)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            self.send('Browser.close')
            self.process.wait(10)
        except (OSError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()
        os.close(self.to)
        os.close(self.get)
        shutil.rmtree(self.profile, ignore_errors=True)


class Page:
    """A tab. `errors` has what the console complains of, `requests` what was asked for."""

    def __init__(self, browser, width=1440, height=900, dark=False, context=None):
        self.browser, self.errors, self.requests = browser, [], []
        self.context = context or browser.call('Target.createBrowserContext')['browserContextId']
        target = browser.call('Target.createTarget', url='about:blank', browserContextId=self.context)['targetId']
        self.session = browser.call('Target.attachToTarget', targetId=target, flatten=True)['sessionId']
        browser.pages[self.session] = self
        for domain in 'Page', 'Runtime', 'Log', 'Network':
            self.call(f'{domain}.enable')
        self.size(width, height)
        self.theme(dark)

    def call(self, method, **parameters):
        return self.browser.call(method, self.session, **parameters)

    def note(self, message):
        method, p = message.get('method'), message.get('params', {})
        if method == 'Runtime.exceptionThrown':
            details = p['exceptionDetails']
            self.errors.append(details.get('exception', {}).get('description') or details['text'])
        elif method == 'Runtime.consoleAPICalled' and p['type'] in ('error', 'warning', 'assert'):
            self.errors.append(' '.join(str(a.get('value', a.get('description'))) for a in p['args']))
        elif method == 'Log.entryAdded' and p['entry']['level'] in ('error', 'warning'):
            self.errors.append(f'{p["entry"]["text"]} {p["entry"].get("url", "")}')
        elif method == 'Network.requestWillBeSent':
            self.requests.append(p['request']['url'])

    def size(self, width, height=900):
        self.call(
            'Emulation.setDeviceMetricsOverride', width=width, height=height, deviceScaleFactor=1, mobile=width < 500
        )

    def theme(self, dark):
        self.call(
            'Emulation.setEmulatedMedia',
            features=[{'name': 'prefers-color-scheme', 'value': 'dark' if dark else 'light'}],
        )

    def open(self, url):
        self.call('Page.navigate', url=url)
        self.until('document.readyState === "complete"')

    def run(self, script):
        """The value of a JavaScript expression."""
        answer = self.call('Runtime.evaluate', expression=script, returnByValue=True, awaitPromise=True)
        if 'exceptionDetails' in answer:
            raise RuntimeError(f'{script}: {answer["exceptionDetails"]["exception"].get("description")}')
        return answer['result'].get('value')

    def until(self, script, seconds=30):
        """Waits until the expression is true; while a page is loading, it may also throw."""
        end, thrown = time.monotonic() + seconds, None
        while True:
            try:
                if self.run(f'!!({script})'):
                    return
                thrown = None
            except RuntimeError as e:
                thrown = e
            if time.monotonic() > end:
                raise AssertionError(
                    f'never: {script}\nthrown: {thrown}\nconsole: {self.errors}\npage: {self.run("document.body.innerText")[:3000]}'
                )
            time.sleep(0.02)

    def key(self, name, modifiers=0):
        code, text = KEYS[name] if name in KEYS else (ord(name.upper()) if name.isalnum() else 0, name)
        event = {'key': name, 'windowsVirtualKeyCode': code, 'modifiers': modifiers}
        self.call('Input.dispatchKeyEvent', type='keyDown', text='' if modifiers else text, **event)
        self.call('Input.dispatchKeyEvent', type='keyUp', **event)

    def type(self, text):
        self.call('Input.insertText', text=text)

    def log_in(self, name, secret):
        """Fills in the console's form with the keyboard. A key or a token has the name ''."""
        self.until('document.activeElement.id === "login-name"')
        self.type(name)
        self.key('Tab')
        self.type(secret)
        self.key('Enter')

    def click(self, selector):
        """Presses the middle of what the selector finds, which has to be on the screen."""
        x, y = self.run(
            f'(e => {{ e.scrollIntoView({{block: "nearest"}}); const r = e.getBoundingClientRect(); '
            f'return [r.x + r.width / 2, r.y + r.height / 2]; }})(document.querySelector({json.dumps(selector)}))'
        )
        for kind in 'mousePressed', 'mouseReleased':
            self.call('Input.dispatchMouseEvent', type=kind, x=x, y=y, button='left', clickCount=1)

    def close(self):
        self.browser.call('Target.disposeBrowserContext', browserContextId=self.context)

    def shot(self, path):
        with open(path, 'wb') as f:
            f.write(base64.b64decode(self.call('Page.captureScreenshot', format='png')['data']))
