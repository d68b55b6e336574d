"""Drives the page as a person does, by the words on its controls. With --shots FOLDER, looks_right leaves pictures."""

import base64
import json
import shutil
import subprocess
import sys

from legible import CONTRAST, NAMELESS, SMALL, WIDE

from lib.ctl import environment
from lib.secured import ask
from lib.typed import client

KEY = {'X-API-Key': 'key'}
OPTIONS = ['--admin-api-key', 'key', '--console-history-interval-ms', '300', '--offsets-topic-num-partitions', '1']
SHOTS = '--shots' in sys.argv and sys.argv[sys.argv.index('--shots') + 1]
MARKUP = '<img src=x onerror="window.bad=1">\'$(false)'
FRONT = '(document.querySelector("dialog") || document.body)'


class Console:
    """The page of a broker, as a person uses it."""

    def __init__(self, browser, broker, login='key', by_command=False, home=None):
        self.broker, self.by_command, self.call = broker, by_command, client(broker, KEY)
        self.page, self.home = browser.page(), home or f'http://{broker.addresses["http"]}/'
        self.page.open(self.home + '#keys')
        if login:
            self.log_in(login)

    def log_in(self, login):
        self.page.log_in(*login.rpartition(':')[::2])

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if not failure:
            assert all('Failed to load resource' in e for e in self.page.errors), self.page.errors
            assert all(r.startswith((self.home, 'blob:', 'data:')) for r in self.page.requests) and not self.page.run(
                'window.bad'
            )
        self.page.close()

    def go(self, address, *texts):
        self.page.run(
            f'import("./_page/router.js").then(m => new Promise(done => {{ m.navigate({json.dumps(address)}); setTimeout(done, 20); }}))'
        )
        self.sees(*texts)

    def sees(self, *texts):
        self.page.until(f'{json.dumps(texts)}.every(t => {FRONT}.innerText.includes(t))')

    def press(self, label, *texts):
        """With the keyboard; the first visible control that has this text. A view that redraws itself meanwhile keeps the focus."""
        self.page.until(f"""(e => (e.focus(), e === document.activeElement))([...{FRONT}.querySelectorAll("a, button, [role=button]")]
            .find(e => e.checkVisibility() && (e.ariaLabel || e.innerText.split("\\n")[0]) === {json.dumps(label)}))""")
        self.page.key('Enter')
        self.sees(*texts)

    def fill(self, **values):
        for name, text in values.items():
            self.page.until(
                f"""(e => (e.value = {json.dumps(str(text))}, e.dispatchEvent(new Event("input", {{bubbles: true}}))))({FRONT}.querySelector("[name={name}]"))"""
            )

    def find(self, text, *texts):
        self.page.run('document.querySelector("#q").select()')
        self.page.type(text)
        self.page.key('Enter')
        self.sees(*texts)

    def ready(self):
        return self.page.run('!document.querySelector("dialog .foot .main").disabled')

    def confirm(self, verb, *preview, given=''):
        self.page.until('!document.querySelector("dialog .foot .main").disabled')
        self.sees(*preview)
        command = self.by_command and self.page.run('document.querySelector(".command").textContent')
        if not command or ('| jq' in command and not shutil.which('jq')):
            self.press(verb)
            return self.page.until('!document.querySelector("dialog")')
        env = environment('', CHRONIK_ADMIN_API_KEY='key')
        r = subprocess.run(
            ['bash', '-eo', 'pipefail', '-c', command + ' -y'],
            input=given,
            text=True,
            capture_output=True,
            timeout=60,
            env=env,
            check=False,
        )
        assert r.returncode == 0, (command, r.stderr)
        self.press('Cancel')
        return self.page.run('import("./_page/router.js").then(m => m.route(true))')

    def lose_one_response(self, part):
        """The node gets the next request with this in its path, but the page gets no response."""
        self.page.run(f"""(real => window.fetch = async (path, options) => {{
            const response = await real(path, options);
            if (!path.includes("{part}") || window.lost) return response;
            window.lost = true;
            throw new TypeError();
        }})(fetch)""")

    def rows(self):
        return self.page.run('[...document.querySelectorAll("#list .rows .val")].map(e => e.textContent)')

    def looks_right(self, name):
        for width, dark in () if self.by_command else ((390, True), (1280, False)):
            self.page.size(width)
            self.page.theme(dark)
            if SHOTS:
                self.page.shot(f'{SHOTS}/{name}-{width}.png')
            problems = self.page.run(f'[...{CONTRAST}, ...{NAMELESS}, ...{SMALL if dark else []}]')
            assert not problems and not self.page.run(WIDE), (name, width, problems)

    def send(self, topic, *values, partitions=1, **more):
        ask(self.broker, 'POST /admin/topics', KEY, {'topic': topic, 'partitions': partitions})
        records = [
            {'value_base64': base64.b64encode(v if isinstance(v, bytes) else json.dumps(v).encode()).decode(), **more}
            for v in values
        ]
        self.call(f'POST topics/{topic}/records', {'records': records, 'partition': 0})

    def records(self, topic):
        body = {'size': 999, 'sort': [{'offset': 'asc'}], '_source': ['key', 'value', 'headers']}
        return [h['_source'] for h in ask(self.broker, f'POST /{topic}/_search', KEY, body).body['hits']['hits']]
