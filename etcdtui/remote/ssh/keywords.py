"""What etcdtui does with each keyword of ssh_config, as of OpenSSH 10.5 with Debian's and Apple's patches."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from etcdtui.errors import AuthFailed, EtcdTuiError, HostKeyChanged, HostKeyUnknown, Unreachable
from etcdtui.remote.ssh.ssh_config import SshSettings


class Support(Enum):
    HONOURED = auto()
    HARMLESS = auto()


@dataclass(frozen=True, slots=True)
class Unsupported:
    """An ignored keyword that may be the reason for one of ``errors``.

    It makes no difference if its value is one of ``neutral_values``, or is a list that contains one.
    """

    errors: tuple[type[EtcdTuiError], ...] = ()
    neutral_values: tuple[str, ...] = ("no", "false", "none")


@dataclass(frozen=True, slots=True)
class LoginMethod:
    """A method other than keys. It is usually on by default, so it is named only if the server offers it."""

    name: str


def _assign(support: Support, keywords: str) -> dict[str, Support]:
    return dict.fromkeys(keywords.split(), support)


_HOST_KEY_ERRORS = (HostKeyUnknown, HostKeyChanged)

KEYWORDS: dict[str, Support | Unsupported | LoginMethod] = {
    # ``ssh -G`` applies these itself.
    **_assign(
        Support.HONOURED,
        """Host Match Include Tag IgnoreUnknown RefuseConnection CanonicalDomains CanonicalizeHostname
        CanonicalizeFallbackLocal CanonicalizeMaxDots CanonicalizePermittedCNAMEs""",
    ),
    **_assign(
        Support.HONOURED,
        """Hostname Port User AddressFamily BindAddress ConnectTimeout ProxyCommand ProxyJump IdentityFile
        IdentitiesOnly IdentityAgent CertificateFile UserKnownHostsFile GlobalKnownHostsFile HostKeyAlias
        KnownHostsCommand RevokedHostKeys Compression""",
    ),
    # etcdtui forwards nothing, and runs its own commands without a terminal.
    **_assign(
        Support.HARMLESS,
        """ClearAllForwardings DynamicForward ExitOnForwardFailure ForwardX11 ForwardX11Timeout
        ForwardX11Trusted GatewayPorts LocalForward PermitRemoteOpen RemoteForward StreamLocalBindMask
        StreamLocalBindUnlink Tunnel TunnelDevice XAuthLocation BatchMode EnableEscapeCommandline EscapeChar
        ForkAfterAuthentication LocalCommand PermitLocalCommand ObscureKeystrokeTiming RemoteCommand
        RequestTTY SendEnv SessionType StdinNull""",
    ),
    # Logging, tuning and housekeeping.
    **_assign(
        Support.HARMLESS,
        """FingerprintHash LogLevel LogVerbose SyslogFacility VisualHostKey WarnWeakCrypto VersionAddendum
        ChannelTimeout IPQoS RekeyLimit ServerAliveCountMax ServerAliveInterval TCPKeepAlive
        AddKeysToAgent HashKnownHosts UpdateHostKeys AppleMultipath ControlMaster ControlPersist""",
    ),
    # These only adjust a keyword that is named below.
    **_assign(
        Support.HARMLESS,
        """ControlPath EnableSSHKeysign HostbasedAcceptedAlgorithms KbdInteractiveDevices
        NumberOfPasswordPrompts GSSAPIClientIdentity GSSAPIDelegateCredentials GSSAPIKexAlgorithms
        GSSAPIRenewalForcesRekey GSSAPIServerIdentity GSSAPITrustDns""",
    ),
    "GSSAPIAuthentication": LoginMethod("gssapi-with-mic"),
    "KbdInteractiveAuthentication": LoginMethod("keyboard-interactive"),
    "PasswordAuthentication": LoginMethod("password"),
    "ProxyUseFdpass": Unsupported((Unreachable,)),
    "BindInterface": Unsupported((Unreachable,)),
    "ConnectionAttempts": Unsupported((Unreachable,), ("1",)),
    "PKCS11Provider": Unsupported((AuthFailed,)),
    "SecurityKeyProvider": Unsupported((AuthFailed,), ("internal", "$ssh_sk_provider")),
    "UseKeychain": Unsupported((AuthFailed,)),
    "HostbasedAuthentication": Unsupported((AuthFailed,)),
    "PubkeyAuthentication": Unsupported((AuthFailed,), ("yes", "true", "unbound")),
    "PreferredAuthentications": Unsupported((AuthFailed,), ("publickey",)),
    "GSSAPIKeyExchange": Unsupported(_HOST_KEY_ERRORS),
    "VerifyHostKeyDNS": Unsupported(_HOST_KEY_ERRORS, ("no", "false", "ask")),
    "StrictHostKeyChecking": Unsupported(_HOST_KEY_ERRORS, ("yes", "true", "ask")),
    "NoHostAuthenticationForLocalhost": Unsupported(_HOST_KEY_ERRORS),
    # Ignoring these fails no login, but a command or a policy may depend on them, so the doctor names them.
    "ForwardAgent": Unsupported(),
    "SetEnv": Unsupported(),
    "CheckHostIP": Unsupported(),
    "RequiredRSASize": Unsupported(neutral_values=("1024",)),
    # A list of algorithms is named if it excludes etcdtui's first choice.
    "Ciphers": Unsupported(neutral_values=("aes128-gcm@openssh.com",)),
    "MACs": Unsupported(neutral_values=("hmac-sha2-256",)),
    "KexAlgorithms": Unsupported(neutral_values=("curve25519-sha256", "curve25519-sha256@libssh.org")),
    "HostKeyAlgorithms": Unsupported(neutral_values=("ssh-ed25519",)),
    "PubkeyAcceptedAlgorithms": Unsupported(neutral_values=("ssh-ed25519",)),
    "CASignatureAlgorithms": Unsupported(neutral_values=("ssh-ed25519",)),
}


def list_ignored_keywords(settings: SshSettings) -> tuple[str, ...]:
    """Return the unsupported keywords whose values make a difference."""
    return tuple(
        keyword
        for keyword, support in KEYWORDS.items()
        if isinstance(support, Unsupported)
        and (values := settings.get(keyword.lower()))
        and set(values[0].lower().split(",")).isdisjoint(support.neutral_values)
    )


def explain_ignored_keywords(keywords: Iterable[str], error: EtcdTuiError) -> list[str]:
    """Return a hint for each of ``keywords`` that may be the reason for ``error``."""
    return [
        f"{keyword} in ssh_config is ignored."
        for keyword in keywords
        if isinstance(support := KEYWORDS[keyword], Unsupported) and isinstance(error, support.errors)
    ]


def list_method_keywords(methods: Collection[str]) -> list[str]:
    """Return the keywords of the unsupported login methods among ``methods``."""
    return [
        keyword
        for keyword, support in KEYWORDS.items()
        if isinstance(support, LoginMethod) and support.name in methods
    ]
