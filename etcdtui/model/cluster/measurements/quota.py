"""The shares of its quota above which the size of a database is a problem."""

# The thresholds of OpenShift's etcdDatabaseQuotaLowSpace alert.
QUOTA_WARNING_FRACTION, QUOTA_CRITICAL_FRACTION = 0.75, 0.85
