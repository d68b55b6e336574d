"""Compiles and runs users' JUnit tests with the packed jars."""

import glob
import subprocess
from pathlib import Path

from lib import manual
from lib.bare import ROOT, run, wait

USERS = f'{ROOT}/tests/package/users'
QUICK = '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'
IMPORTS = """
import static org.junit.jupiter.api.Assertions.*;
import org.junit.jupiter.api.Test;
"""


def example(folder, heading, name, *imports, package=None):
    """Writes a section's test from the manual, with the imports that the page leaves out. Returns the file."""
    lines = (f'package {package};' if package else '') + IMPORTS + ''.join(f'import {each};\n' for each in imports)
    Path(folder, f'{name}.java').write_text(lines + manual.examples('chronik-testing.7', heading)[0])
    return f'{folder}/{name}.java'


def compile_into(folder, path, *sources):
    run('javac', *(f'-J{flag}' for flag in QUICK), '-proc:none', '-cp', path, '-d', folder, *sources)


def java(folder, path, *words):
    """Returns the output, whatever the exit code, once the temporary files in the folder are gone."""
    command = 'java', *QUICK, '-cp', path, f'-Djava.io.tmpdir={folder}', *words
    said = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    def nothing_is_left():
        """no folder of Chronik is left"""
        return not glob.glob(f'{folder}/chronik-*/')

    wait(nothing_is_left)
    return said


def junit(folder, path, *classes):
    selectors = (f'--select-class={name}' for name in classes)
    return java(folder, path, 'org.junit.platform.console.ConsoleLauncher', 'execute', *selectors)
