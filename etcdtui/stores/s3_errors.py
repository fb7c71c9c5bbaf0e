"""Convert the errors of S3 and botocore into etcdtui errors."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any

from botocore import exceptions as failed
from botocore.parsers import ResponseParserError

from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    Dropped,
    EtcdTuiError,
    Forbidden,
    NotFound,
    TimedOut,
    UnexpectedOutput,
)
from etcdtui.stores.base import StoreFault, StoreFull, WrongDigest
from etcdtui.stores.http import fault, transport_fault
from etcdtui.text import clean

_STAYS = "The local copy is kept and can be uploaded again."
_NO_LOGIN = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or select a profile from ~/.aws/credentials."

_WRONG_LOGIN = {
    "InvalidAccessKeyId": "The access key is unknown. Check which key boto finds, and the profile.",
    "SignatureDoesNotMatch": "The secret key does not match the access key, or a proxy is altering requests.",
    "ExpiredToken": "The login has expired. Log in again.",
    "InvalidToken": "The session token is not valid. Log in again.",
    "RequestTimeTooSkewed": "The clock of this machine is wrong. Correct it.",
}
_FULL = {
    "QuotaExceeded",
    "XMinioStorageFull",
    "XMinioAdminBucketQuotaExceeded",
    "InsufficientStorage",
    "InsufficientCapacity",
}
_TOO_LARGE = {"EntityTooLarge", "MaxMessageLengthExceeded"}
_ELSEWHERE = {
    "PermanentRedirect",
    "TemporaryRedirect",
    "AuthorizationHeaderMalformed",
    "IllegalLocationConstraintException",
}
_NAMED_WRONGLY = {"NoSuchBucket", "InvalidBucketName"}
_DAMAGED = {"BadDigest", "InvalidDigest", "XAmzContentSHA256Mismatch", "XAmzContentChecksumMismatch"}


@contextlib.contextmanager
def s3_faults(store: str, host: str, what: str) -> Iterator[None]:
    """Convert botocore's exceptions into etcdtui errors whose messages start with ``error_prefix``."""
    try:
        yield
    except failed.ClientError as exc:
        raise client_fault(store, what, exc.response) from exc
    except (failed.NoCredentialsError, failed.PartialCredentialsError) as exc:
        raise AuthFailed(f"{what}: no credentials were found for {store}.", _NO_LOGIN) from exc
    except failed.ProfileNotFound as exc:
        raise ConfigError(f"{what}: {clean(str(exc), 200)}.", "Check the profile of the store.") from exc
    except (
        failed.CredentialRetrievalError,
        failed.TokenRetrievalError,
        failed.UnauthorizedSSOTokenError,
        failed.SSOError,
    ) as exc:
        raise AuthFailed(f"{what}: {clean(str(exc), 200)}.", "Log in again, and check the profile.") from exc
    except failed.IncompleteReadError as exc:
        raise Dropped(f"{what}: {host} closed the connection early.", _STAYS) from exc
    except (failed.ReadTimeoutError, failed.ConnectTimeoutError) as exc:
        raise TimedOut(f"{what}: {host} does not answer.", _STAYS) from exc
    except ResponseParserError as exc:
        raise UnexpectedOutput(
            f"{what}: {host} does not respond like S3.", "Check the endpoint and the proxy in front of it."
        ) from exc
    except (failed.HTTPClientError, failed.ConnectionError) as exc:
        inner = exc.kwargs.get("error")
        if not isinstance(inner, Exception):
            raise Dropped(f"{what}: {clean(str(exc), 200)}.", _STAYS) from exc
        raise transport_fault(what, host, inner) or inner from exc
    except (failed.BotoCoreError, ValueError) as exc:  # ValueError: the endpoint is not a URL
        raise ConfigError(f"{what}: {clean(str(exc), 200)}.", "Check the store's settings.") from exc


def client_fault(store: str, what: str, answer: Mapping[str, Any]) -> EtcdTuiError:
    """Return the error for an unsuccessful S3 response."""
    error, meta = answer.get("Error", {}), answer.get("ResponseMetadata", {})
    code, status = str(error.get("Code", "")), int(meta.get("HTTPStatusCode", 0))
    headers = meta.get("HTTPHeaders", {})
    detail = "" if code == str(status) else f"{code}: {error.get('Message') or ''}".strip(": ")
    text = f"{what}: {store} answers {status}{f' ({clean(detail, 200)})' if detail else ''}."
    if code in _WRONG_LOGIN:
        return AuthFailed(text, _WRONG_LOGIN[code])
    if code in _FULL:
        return StoreFull(text, f"The store is full. Free up space there, or raise the quota. {_STAYS}")
    if code in _TOO_LARGE:
        return StoreFull(text, "The object is too large. Raise the limit in the store.", again=False)
    if code in _NAMED_WRONGLY:
        return NotFound(text, "Check the bucket and the endpoint. etcdtui does not create buckets.")
    if code in _ELSEWHERE or status in (301, 302, 307):
        region = clean(str(error.get("Region") or headers.get("x-amz-bucket-region") or ""), 60)
        where = f"Set region = {region!r}." if region else "Check the region and the endpoint."
        return ConfigError(text, where)
    if code in _DAMAGED:
        return WrongDigest(text, f"The upload was corrupted in transit. {_STAYS}")
    if status == 403:
        return Forbidden(
            text,
            "The login needs s3:PutObject, s3:GetObject, s3:DeleteObject, s3:AbortMultipartUpload, "
            "and s3:ListBucket. Without s3:ListBucket, S3 answers 403 for objects that do not exist.",
        )
    if status == 401:
        return AuthFailed(text, _NO_LOGIN)
    if status == 400 and not detail:
        return StoreFault(text, "S3 gives no reason. Check the region and the login.", again=False)
    if status == 404:
        return NotFound(text, "Check the endpoint and the bucket.")
    if status >= 500 and status != 507 and not detail:
        hint = f"The server has an internal problem, or it is not S3. Check the endpoint. {_STAYS}"
        return StoreFault(text, hint)
    return fault(store, what, status, detail, "", headers)
