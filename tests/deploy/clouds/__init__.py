"""Emulated clouds for tools/deploy/deploy-*.sh. ../README.md says which parts are real."""
