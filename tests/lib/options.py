"""Reads and changes the options of topics, brokers and groups, by Kafka's protocol; and asks `chronikd config`."""

import subprocess

from .messages import call
from .programs import CHRONIKD, ROOT, clean_env

TOPIC, BROKER, GROUP = 2, 4, 32
INVALID_CONFIG, INVALID_REQUEST = 40, 42
SET, DELETE = 0, 1


def rows(c, kind, name):
    """An option's name → its entry in DescribeConfigs"""
    resource = {'ResourceType': kind, 'ResourceName': name, 'ConfigurationKeys': None}
    (result,) = call(c, 'DescribeConfigs', 3, Resources=[resource], IncludeSynonyms=True)['Results']
    return {row['Name'].decode(): row for row in result['Configs']}


def values(c, kind, name):
    return {key: None if row['Value'] is None else row['Value'].decode() for key, row in rows(c, kind, name).items()}


def alter(c, kind, name, options, validate_only=False):
    """Returns the error code and its message. The value None deletes an option."""
    configs = [{'Name': k, 'ConfigOperation': DELETE if v is None else SET, 'Value': v} for k, v in options.items()]
    resource = {'ResourceType': kind, 'ResourceName': name, 'Configs': configs}
    (response,) = call(c, 'IncrementalAlterConfigs', 0, Resources=[resource], ValidateOnly=validate_only)['Responses']
    return response['ErrorCode'], (response['ErrorMessage'] or b'').decode(errors='replace')


def printed(result):
    """An option's name → its value and its origin, from a run of `chronikd config`"""
    return {line.split('\t')[0]: tuple(line.split('\t')[1:]) for line in result.stdout.splitlines()}


def config_in_image(directory, path, *overrides):
    """Runs `chronikd config` after the image's start script has taken the file, as for kafka-server-start."""
    return subprocess.run(
        [
            'bash',
            '-euc',
            '. "$0"; take_named "${@:2}"; exec "$CHRONIKD" config -d "$1"',
            f'{ROOT}/tools/package/kafka/properties',
            directory,
            path,
            *overrides,
        ],
        env=clean_env(CHRONIKD=CHRONIKD, CHRONIK_KAFKA_ENVIRONMENT='true'),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
