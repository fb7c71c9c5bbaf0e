"""Setups of OpenSSH."""

from tests.live.access.setups import Setup

SSH_SETUPS: tuple[Setup, ...] = ()
