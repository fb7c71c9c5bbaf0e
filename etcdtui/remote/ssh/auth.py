"""SSH login by public key."""

from __future__ import annotations

import paramiko
from paramiko.agent import AgentKey

from etcdtui.errors import AuthFailed, TimedOut, Unreachable
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.keys import AGENT_TIMEOUT, KeyRing, key_ring, open_agent
from etcdtui.text import reason


def authenticate(transport: paramiko.Transport, target: SshTarget) -> None:
    """Log in. Raises AuthFailed, TimedOut or Unreachable."""
    agent, problem = open_agent(target.agent)
    try:
        ring = key_ring(target, agent)
        if problem:
            ring.notes.append(problem)
        _try(transport, target, ring)
    finally:
        if agent:
            agent.close()


def _try(transport: paramiko.Transport, target: SshTarget, ring: KeyRing) -> None:
    accepted: list[str] = []
    tried: list[str] = []
    cause: BaseException | None = None
    usual = transport.auth_timeout
    try:
        if not ring.keys:
            transport.auth_none(target.user)
            return
    except paramiko.BadAuthenticationType as exc:
        accepted, cause = list(exc.allowed_types), exc
    except paramiko.SSHException as exc:
        cause = exc
    for name, key in ring.keys:
        tried.append(name)
        # The agent may ask its user to confirm, or to touch a security key.
        asks = isinstance(key, AgentKey)
        transport.auth_timeout = max(usual, AGENT_TIMEOUT) if asks else usual
        try:
            more = transport.auth_publickey(target.user, key)
        except paramiko.BadAuthenticationType as exc:
            accepted, cause = list(exc.allowed_types), exc
            break
        except (paramiko.SSHException, EOFError, OSError) as exc:
            cause = exc
            if "timeout" in str(exc).lower():
                hint = "The ssh-agent may be waiting for you to confirm or to touch a security key."
                raise TimedOut(
                    f"{target.name} does not answer while logging in as {target.user}.", hint if asks else ""
                ) from exc
            if not transport.is_active():
                break
            continue
        if not more:
            return
        raise AuthFailed(
            f"{target.name} requires more than a key from {target.user}: {', '.join(more)}.",
            "Only public keys are supported. Ask for an account without a second factor.",
        )
    if ring.keys and not accepted and transport.is_active():
        try:  # only to learn the accepted methods
            transport.auth_none(target.user)
            return
        except paramiko.BadAuthenticationType as exc:
            accepted = list(exc.allowed_types)
        except (paramiko.SSHException, EOFError, OSError):
            pass
    raise _refused(transport, target, ring, tried, accepted, cause) from cause


def _refused(
    transport: paramiko.Transport,
    target: SshTarget,
    ring: KeyRing,
    tried: list[str],
    accepted: list[str],
    cause: BaseException | None,
) -> AuthFailed | Unreachable:
    what = f"with {', '.join(tried)}" if tried else "without a key (none is available)"
    detail = ""
    if accepted:
        detail = f"; it accepts {', '.join(accepted)}"
    elif not transport.is_active():
        error_text = reason(cause, "no reason given") if cause else "no reason given"
        detail = f"; it closed the connection ({error_text})"
    hints = []
    if ring.locked:
        hints.append(
            f"{', '.join(ring.locked)} is encrypted and not in the ssh-agent: run ssh-add {ring.locked[0]}."
        )
    hints += ring.notes
    if not transport.is_active() and len(tried) > 3:
        hints.append("Too many keys were offered. Select one with IdentityFile and IdentitiesOnly yes.")
    if not hints:
        hints.append(
            f"Check that the key is authorized for {target.user} there, or specify another one "
            "(identity in the configuration, IdentityFile in ssh_config)."
        )
    return AuthFailed(f"{target.name} refused the login of {target.user} {what}{detail}.", " ".join(hints))
