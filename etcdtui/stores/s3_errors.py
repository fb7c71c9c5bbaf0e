"""Convert the errors of S3 and botocore into etcdtui errors."""

import contextlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import botocore.exceptions
from botocore.parsers import ResponseParserError

from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    ConnectionDropped,
    EtcdTuiError,
    Forbidden,
    NotFound,
    TimedOut,
    UnexpectedOutput,
)
from etcdtui.network.proxies import Proxy
from etcdtui.stores.base import DigestMismatch, StoreFault, StoreFull
from etcdtui.stores.http import (
    DROPPED_CONNECTION_HINT,
    SILENT_SERVER_HINT,
    make_status_error,
    make_transport_error,
)
from etcdtui.text import sanitize

_CREDENTIALS_HINT = (
    "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or select a profile from ~/.aws/credentials."
)

_HINT_BY_AUTH_ERROR = {
    "InvalidAccessKeyId": "The access key is unknown. Check which key boto finds, and the profile.",
    "SignatureDoesNotMatch": "The secret key does not match the access key, or a proxy is altering requests.",
    "ExpiredToken": "The login has expired. Log in again.",
    "TokenRefreshRequired": "The login has expired. Log in again.",
    "InvalidToken": "The session token is not valid. Log in again.",
    "RequestTimeTooSkewed": "The clock of this machine is wrong, or that of the server. Correct it.",
}
_STORE_FULL_CODES = {
    "QuotaExceeded",
    "XMinioStorageFull",
    "XMinioAdminBucketQuotaExceeded",
    "InsufficientStorage",
    "InsufficientCapacity",
}
_UPLOAD_OPERATIONS = {"PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload"}
_KMS_HINT = "The KMS key must be enabled, and the login needs kms:GenerateDataKey and kms:Decrypt for it."
_BROKEN_TRANSFER_CODES = {"RequestTimeout", "IncompleteBody", "InvalidPart"}
_TOO_LARGE_CODES = {"EntityTooLarge", "MaxMessageLengthExceeded"}
_WRONG_REGION_CODES = {
    "PermanentRedirect",
    "TemporaryRedirect",
    "AuthorizationHeaderMalformed",
    "IllegalLocationConstraintException",
}
_WRONG_BUCKET_CODES = {"NoSuchBucket", "InvalidBucketName"}
_CORRUPT_UPLOAD_CODES = {
    "BadDigest",
    "InvalidDigest",
    "XAmzContentSHA256Mismatch",
    "XAmzContentChecksumMismatch",
}


@contextlib.contextmanager
def convert_s3_errors(
    store_name: str,
    host: str,
    error_prefix: str,
    get_proxy: Callable[[], Proxy | None] = lambda: None,
    sse: str | None = None,
) -> Iterator[None]:
    """Convert botocore's exceptions into etcdtui errors whose messages start with ``error_prefix``."""
    try:
        yield
    except botocore.exceptions.ClientError as exc:
        raise make_client_error(store_name, error_prefix, exc.response, exc.operation_name, sse) from exc
    except (botocore.exceptions.NoCredentialsError, botocore.exceptions.PartialCredentialsError) as exc:
        raise AuthFailed(
            f"{error_prefix}: no credentials were found for {store_name}.", _CREDENTIALS_HINT
        ) from exc
    except botocore.exceptions.ProfileNotFound as exc:
        raise ConfigError(
            f"{error_prefix}: {sanitize(str(exc), 200)}.", "Check the profile of the store."
        ) from exc
    except (
        botocore.exceptions.CredentialRetrievalError,
        botocore.exceptions.TokenRetrievalError,
        botocore.exceptions.UnauthorizedSSOTokenError,
        botocore.exceptions.SSOError,
    ) as exc:
        raise AuthFailed(
            f"{error_prefix}: {sanitize(str(exc), 200)}.", "Log in again, and check the profile."
        ) from exc
    except botocore.exceptions.IncompleteReadError as exc:
        raise ConnectionDropped(
            f"{error_prefix}: {host} closed the connection early.", DROPPED_CONNECTION_HINT
        ) from exc
    except (botocore.exceptions.ReadTimeoutError, botocore.exceptions.ConnectTimeoutError) as exc:
        raise TimedOut(f"{error_prefix}: {host} does not answer.", SILENT_SERVER_HINT) from exc
    except ResponseParserError as exc:
        raise UnexpectedOutput(
            f"{error_prefix}: {host} does not respond like S3.",
            "Check the endpoint and the proxy in front of it.",
        ) from exc
    except (botocore.exceptions.HTTPClientError, botocore.exceptions.ConnectionError) as exc:
        inner = exc.kwargs.get("error")
        if not isinstance(inner, Exception):
            raise ConnectionDropped(
                f"{error_prefix}: {sanitize(str(exc), 200)}.", DROPPED_CONNECTION_HINT
            ) from exc
        # An exception that is not from urllib3 is raised as it is.
        raise make_transport_error(error_prefix, host, inner, get_proxy()) or inner from exc
    except (botocore.exceptions.BotoCoreError, ValueError) as exc:  # ValueError: the endpoint is not a URL
        raise ConfigError(
            f"{error_prefix}: {sanitize(str(exc), 200)}.", "Check the store's settings."
        ) from exc


def make_client_error(
    store_name: str,
    error_prefix: str,
    response: Mapping[str, Any],
    operation: str = "",
    sse: str | None = None,
) -> EtcdTuiError:
    """Return the error for an unsuccessful S3 response. ``sse`` is the encryption that uploads request."""
    error = response.get("Error", {})
    meta = response.get("ResponseMetadata", {})
    code = str(error.get("Code", ""))
    status = int(meta.get("HTTPStatusCode", 0))
    headers = meta.get("HTTPHeaders", {})
    # For a response without a body, botocore uses the status as the code, which adds nothing.
    detail = "" if code == str(status) else f"{code}: {error.get('Message') or ''}".strip(": ")
    detail_note = f" ({sanitize(detail, 200)})" if detail else ""
    message = f"{error_prefix}: {store_name} answers {status}{detail_note}."
    if code in _HINT_BY_AUTH_ERROR:
        return AuthFailed(message, _HINT_BY_AUTH_ERROR[code])
    if code in _STORE_FULL_CODES or "no space left on device" in detail.lower():
        return StoreFull(message, "The store is full. Free up space there, or raise the quota.")
    if code in _TOO_LARGE_CODES:
        return StoreFull(message, "The object is too large. Raise the limit in the store.", retryable=False)
    if code in _WRONG_BUCKET_CODES:
        return NotFound(message, "Check the bucket and the endpoint. etcdtui does not create buckets.")
    if code in _WRONG_REGION_CODES or status in (301, 302, 307):
        region = sanitize(str(error.get("Region") or headers.get("x-amz-bucket-region") or ""), 60)
        region_hint = f"Set region = {region!r}." if region else "Check the region and the endpoint."
        return ConfigError(message, region_hint)
    if code in _CORRUPT_UPLOAD_CODES:
        return DigestMismatch(
            message, "The upload was corrupted in transit. Upload it again, and check any proxy on the way."
        )
    if code in _BROKEN_TRANSFER_CODES:
        return StoreFault(message, "The upload did not arrive in full. Check the network.")
    if code.upper().startswith("KMS"):
        return StoreFault(message, f"Check sse_kms_key_id. {_KMS_HINT}", retryable=status >= 500)
    if status == 403:
        return Forbidden(message, _explain_denial(operation, sse, detail))
    if sse and operation in _UPLOAD_OPERATIONS and status in (400, 500, 501):
        hint = f'Check that the server is set up for sse = "{sse}", and see its log.'
        return StoreFault(message, hint, retryable=status == 500)
    if status == 401:
        return AuthFailed(message, _CREDENTIALS_HINT)
    if status == 400 and not detail:
        return StoreFault(message, "S3 gives no reason. Check the region and the login.", retryable=False)
    if status == 404:
        return NotFound(message, "Check the endpoint and the bucket.")
    if status in (500, 501) and not detail:
        hint = "The server has an internal problem, or it is not S3. Check its log and the endpoint."
        return StoreFault(message, hint)
    return make_status_error(store_name, error_prefix, status, detail, "", headers)


def _explain_denial(operation: str, sse: str | None, detail: str) -> str:
    """Return what can cause a 403 for ``operation``. S3 answers alike for a policy and for a permission."""
    if "perform: kms:" in detail:  # also with a bucket's default key
        return _KMS_HINT
    if operation in _UPLOAD_OPERATIONS:
        causes = "The bucket's policy denies the upload, or the login lacks s3:PutObject."
        if sse is None:
            return (
                f'{causes} If the policy demands encryption, set sse = "AES256" or "aws:kms" for the store.'
            )
        hint = f'{causes} Check that the policy accepts sse = "{sse}"'
        return f"{hint}." if sse == "AES256" else f"{hint} with this key. {_KMS_HINT}"
    if operation == "DeleteObject":
        return "The login lacks s3:DeleteObject, or the bucket's policy denies it."
    if operation == "ListObjectsV2":
        return "The login lacks s3:ListBucket, or the bucket's policy denies it."
    return (
        "The login lacks s3:GetObject or s3:ListBucket, or the bucket's policy denies it. "
        "Without s3:ListBucket, S3 answers 403 for objects that do not exist."
    )
