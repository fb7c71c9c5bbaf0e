"""SSH login by public key."""

from __future__ import annotations

import paramiko
from paramiko.agent import AgentKey

from etcdtui.errors import AuthFailed, TimedOut, Unreachable
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.keys import AGENT_TIMEOUT, KeyRing, build_key_ring, open_agent
from etcdtui.text import describe_exception


def authenticate(transport: paramiko.Transport, target: SshTarget) -> None:
    """Log in. Raises AuthFailed, TimedOut or Unreachable."""
    agent, problem = open_agent(target.agent)
    try:
        ring = build_key_ring(target, agent)
        if problem:
            ring.notes.append(problem)
        _try_keys(transport, target, ring)
    finally:
        if agent:
            agent.close()


def _try_keys(transport: paramiko.Transport, target: SshTarget, ring: KeyRing) -> None:
    """Try each key in turn until one is accepted. Raises AuthFailed if none is, or TimedOut."""
    accepted_methods: list[str] = []
    tried_keys: list[str] = []
    cause: BaseException | None = None
    default_timeout = transport.auth_timeout
    if not ring.keys:
        try:  # the server may not require a key, and otherwise names the methods that it accepts
            transport.auth_none(target.user)
            return
        except paramiko.BadAuthenticationType as exc:
            accepted_methods, cause = list(exc.allowed_types), exc
        except paramiko.SSHException as exc:
            cause = exc
    for name, key in ring.keys:
        tried_keys.append(name)
        # The agent may ask its user to confirm, or to touch a security key.
        may_prompt = isinstance(key, AgentKey)
        transport.auth_timeout = max(default_timeout, AGENT_TIMEOUT) if may_prompt else default_timeout
        try:
            further_methods = transport.auth_publickey(target.user, key)
        except paramiko.BadAuthenticationType as exc:  # the server does not accept public keys at all
            accepted_methods, cause = list(exc.allowed_types), exc
            break
        except (paramiko.SSHException, EOFError, OSError) as exc:
            cause = exc
            if "timeout" in str(exc).lower():
                hint = "The ssh-agent may be waiting for you to confirm or to touch a security key."
                raise TimedOut(
                    f"{target.name} does not answer while logging in as {target.user}.",
                    hint if may_prompt else "",
                ) from exc
            if not transport.is_active():
                break
            continue
        if not further_methods:
            return
        raise AuthFailed(
            f"{target.name} requires more than a key from {target.user}: {', '.join(further_methods)}.",
            "Only public keys are supported. Ask for an account without a second factor.",
        )
    if ring.keys and not accepted_methods and transport.is_active():
        try:  # only to learn the accepted methods
            transport.auth_none(target.user)
            return
        except paramiko.BadAuthenticationType as exc:
            accepted_methods = list(exc.allowed_types)
        except (paramiko.SSHException, EOFError, OSError):
            pass
    raise _make_auth_error(transport, target, ring, tried_keys, accepted_methods, cause) from cause


def _make_auth_error(
    transport: paramiko.Transport,
    target: SshTarget,
    ring: KeyRing,
    tried_keys: list[str],
    accepted_methods: list[str],
    cause: BaseException | None,
) -> AuthFailed | Unreachable:
    """Return the error for a refused login, with the keys that were tried and hints on what to fix."""
    method = f"with {', '.join(tried_keys)}" if tried_keys else "without a key (none is available)"
    detail = ""
    if accepted_methods:
        detail = f"; it accepts {', '.join(accepted_methods)}"
    elif not transport.is_active():
        error_text = describe_exception(cause, "no reason given") if cause else "no reason given"
        detail = f"; it closed the connection ({error_text})"
    hints = []
    if ring.encrypted_files:
        hints.append(
            f"{', '.join(ring.encrypted_files)} is encrypted and not in the ssh-agent: "
            f"run ssh-add {ring.encrypted_files[0]}."
        )
    hints += ring.notes
    # sshd disconnects after too many attempts (MaxAuthTries).
    if not transport.is_active() and len(tried_keys) > 3:
        hints.append("Too many keys were offered. Select one with IdentityFile and IdentitiesOnly yes.")
    if not hints:
        hints.append(
            f"Check that the key is authorized for {target.user} there, or specify another one "
            "(identity in the configuration, IdentityFile in ssh_config)."
        )
    return AuthFailed(f"{target.name} refused the login of {target.user} {method}{detail}.", " ".join(hints))
