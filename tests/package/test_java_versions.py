"""The jars with the oldest and the newest Java, JUnit and Spring Boot that they allow: the manual's examples, and tests that must fail."""

import os
import re
from pathlib import Path

import pytest
from java_users import QUICK, USERS, compile_into, example, java

from lib.bare import ROOT, conda, jars, run
from lib.versions import VERSIONS

ENDS = pytest.mark.parametrize('versions', VERSIONS.values(), ids=list(VERSIONS))
CLIENT = 'org.apache.kafka.clients.producer.*', 'org.apache.kafka.common.serialization.*'
SPRING = 'org.springframework.beans.factory.annotation.*', 'org.springframework.boot.test.context.*'


@pytest.fixture(scope='module')
def packed(tmp_path_factory):
    folder = tmp_path_factory.mktemp('jars')
    run(f'{ROOT}/tools/package/junit', str(folder), env={**os.environ, 'MAVEN_OPTS': ' '.join(QUICK)})
    return f'{folder}/*'


def use_java(monkeypatch, version):
    monkeypatch.setenv('PATH', os.path.dirname(conda('java', f'openjdk={version}')), prepend=os.pathsep)
    assert f'"{version}' in run('java', '-version')


def libraries(d, pom, version):
    """The dependencies of a pom, whose first version is replaced."""
    text = re.sub(r'<version>\d+\.[\d.]+<', f'<version>{version}<', Path(USERS, pom).read_text(), count=1)
    Path(d, 'pom.xml').write_text(text)
    return jars(f'{d}/pom.xml')


def outcome(d, path, has_commands, *classes):
    """Returns the numbers of passed and of failed tests, and the output."""
    words = *['execute'] * has_commands, *(f'--select-class={name}' for name in classes)
    said = java(d, path, 'org.junit.platform.console.ConsoleLauncher', *words)
    return [int(count) for count in re.findall(r'(\d+) tests (?:successful|failed)', said)], said


@ENDS
def test_junit(d, packed, versions, monkeypatch):
    path = f'{libraries(d, "junit.xml", versions["junit-platform"])}:{packed}:{d}'
    use_java(monkeypatch, versions['openjdk'])
    orders = example(d, 'JUnit 5', 'OrdersTest', 'java.util.Map', 'org.junit.jupiter.api.extension.*', *CLIENT)
    compile_into(d, path, orders, f'{USERS}/FormsTest.java')

    counts, said = outcome(d, path, versions is VERSIONS['newest'], 'OrdersTest', 'FormsTest')
    assert counts == [4, 3], said
    assert 'misspelt' in said and 'closed-early' in said and 'chaos has injected no fault' in said, said


@ENDS
def test_spring(d, packed, versions, monkeypatch):
    boot = versions['spring-boot']
    path = f'{libraries(d, f"spring/boot{boot[0]}.xml", boot)}:{packed}:{d}:{USERS}/spring'
    use_java(monkeypatch, versions['openjdk-for-spring'])
    billing = example(d, 'Spring Boot', 'BillingTest', *SPRING, package='shop')
    compile_into(d, path, billing, f'{USERS}/spring/Billing.java', f'{USERS}/spring/ShopTest.java')

    counts, said = outcome(d, path, True, 'shop.BillingTest', 'shop.ShopTest')
    assert counts == [6, 1] and 'misspelt' in said and f'(v{boot})' in said, said[-20000:]
