"""Decides whether a member's clients are harmed, before anything asks why.

Both the diagnosis and the findings start from ``assess_harm``. It looks at the last minutes, so that a fault
that comes and goes is not missed, and it needs duration or repetition, so that a burst is not reported.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.measurements.delays import (
    ELECTION_SECONDS,
    LONG_WAIT_SECONDS,
    Delay,
    DelaySource,
    Episode,
    collect_delays,
    find_path_delays,
    group_into_episodes,
    list_intervals,
)
from etcdtui.model.cluster.measurements.expected_delays import Activity, ActivityPeriod, list_activities
from etcdtui.model.cluster.measurements.latency import (
    RTT_RECOMMENDED_SECONDS,
    SLOW_FSYNC_SECONDS,
    compute_percentile,
)
from etcdtui.model.cluster.measurements.profile import PROFILE_MAX_AGE_SECONDS, MemberProfile, Profile
from etcdtui.model.cluster.measurements.slowness import (
    ELEVATED_FSYNC_SECONDS,
    get_quorum_read_latency,
    get_recent_metrics,
    has_slow_disk,
    is_cpu_starved,
)
from etcdtui.model.cluster.measurements.symptoms import (
    Symptom,
    SymptomKind,
    list_alert_symptoms,
    list_read_symptoms,
)
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS, MemberHealth, MemberState, build_member_rows
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import DiskMetrics, Timing
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_latency_row, make_rows
from etcdtui.text import format_duration, format_milliseconds, join_with_and

# An episode is notable if a request waited this long, or if requests were delayed for this long.
NOTABLE_WAIT_SECONDS, NOTABLE_EPISODE_SECONDS = 0.25, 2.0
STALL_SECONDS = 1.0  # a wait that is as long as etcd's default election timeout
# Clients are harmed by this many notable episodes, by this many of any size, or by this much time in them.
MIN_NOTABLE_EPISODES, MIN_BRIEF_EPISODES, MIN_DELAYED_SECONDS = 3, 15, 10.0
MIN_SEVERE_STALLS, MIN_SEVERE_SECONDS = 3, 30.0
ONGOING_SECONDS = 10.0  # Harm that was seen this recently may still be going on.
# How long harm is reported after it was last seen: if it came once, and if it kept coming back.
ENDED_HARM_SECONDS, RECURRING_HARM_SECONDS = 60.0, 150.0
# The mean time of requests. A healthy cluster takes a few milliseconds.
ELEVATED_MEAN_REQUEST_SECONDS, SLOW_MEAN_REQUEST_SECONDS = 0.015, 0.03
SLOW_RESPONSE_SECONDS = 0.01  # The mean time of a response that needs only 0.1 ms of CPU.
FSYNC_STALL_SECONDS = 0.5
MIN_STEADY_SECONDS = 25.0  # Without a profile, the metrics must be slow for this long.
HIGH_COMPACTION_FRACTION = 0.3  # of the elapsed time


class HarmLevel(IntEnum):
    NONE = 0
    SLIGHT = 1  # slower than it should be; reported only if a cause is found
    CLEAR = 2  # reported even without a cause
    SEVERE = 3  # worth a warning


@dataclass(frozen=True, slots=True)
class Harm:
    """The harm to one member's clients.

    ``episodes`` leaves out the delays that ``activities`` explain, and ``longest_wait`` does not.
    ``symptoms`` says what is slow at present, worst first. ``age`` is the number of seconds since the harm
    was last seen. ``is_expected`` means that an activity explains any slowness at the moment.
    ``is_degraded`` means that requests are slower than normal all the time, if only slightly.
    """

    level: HarmLevel = HarmLevel.NONE
    episodes: tuple[Episode, ...] = ()
    symptoms: tuple[Symptom, ...] = ()
    age: float = 0.0
    activities: tuple[ActivityPeriod, ...] = ()
    is_expected: bool = False
    is_degraded: bool = False
    longest_wait: float = 0.0

    @property
    def exceeds_limits(self) -> bool:
        """Whether the harm is more than OpenShift accepts."""
        is_unsupported = any(symptom.is_unsupported for symptom in self.symptoms)
        return self.level is HarmLevel.SEVERE or (self.is_clear and is_unsupported)

    @property
    def severe_symptoms(self) -> list[Symptom]:
        return [symptom for symptom in self.symptoms if symptom.is_severe]

    @property
    def is_clear(self) -> bool:
        return self.level >= HarmLevel.CLEAR

    @property
    def is_ongoing(self) -> bool:
        return self.level > HarmLevel.NONE and self.age <= ONGOING_SECONDS

    @property
    def is_recurring(self) -> bool:
        return self.is_clear and _is_recurring(self.episodes)

    @property
    def worst(self) -> float:
        """The longest wait in any episode, in seconds."""
        return max((episode.worst for episode in self.episodes), default=0.0)

    @property
    def sources(self) -> list[DelaySource]:
        seen = {delay.source for episode in self.episodes for delay in episode.delays}
        return [source for source in DelaySource if source in seen]

    def list_evidence(self, now: float) -> EvidenceRows:
        """Return the measurements, including when the harm was last seen."""
        rows = [symptom.measurement for symptom in self.symptoms]
        if not self.episodes:
            return tuple(rows)
        span = format_duration(max(1.0, now - self.episodes[0].start))
        delayed = format_duration(max(1.0, sum(episode.seconds for episode in self.episodes)))
        extent = f"for {delayed}"
        if len(self.episodes) > 1:
            extent = f"{len(self.episodes)} in the last {span}, {delayed} in total"
        age = now - self.episodes[-1].end
        recency = "now" if age < 1 else f"{format_duration(age)} ago"
        rows += [
            make_latency_row("Longest wait", self.worst, SLOW_READ_SECONDS, is_lower_bound=True),
            EvidenceRow("Delays", extent),
            EvidenceRow("Last seen", f"{recency} ({join_with_and(self.sources)})"),
        ]
        if self.longest_wait > self.worst:
            rows += make_rows(
                "Not counted", f"an expected wait of {format_milliseconds(self.longest_wait)} ms"
            )
        return tuple(rows)


@cache_per_view
def assess_harm(view: ClusterView) -> Mapping[int, Harm]:
    """Return the harm to the clients of each member, by member ID."""
    rows = build_member_rows(view)
    activities = list_activities(view, rows)
    episodes = {row.member.id: group_into_episodes(collect_delays(view, row)) for row in rows}
    # A learner serves no quorum reads.
    path_delays = find_path_delays([episodes[row.member.id] for row in rows if not row.member.learner])
    return {
        row.member.id: _assess_member(view, row, episodes[row.member.id], activities, path_delays)
        for row in rows
    }


def get_current_profile(view: ClusterView) -> Profile | None:
    """Return the profile if it is recent enough to describe the present."""
    profile = view.profile
    return profile if profile and view.now - profile.at <= PROFILE_MAX_AGE_SECONDS else None


def is_fsync_elevated(fsync: Timing) -> bool:
    """Return whether fsyncs are slow. With only one or two samples, only a stall counts."""
    return fsync.mean >= (ELEVATED_FSYNC_SECONDS if fsync.count >= 3 else FSYNC_STALL_SECONDS)


def make_fsync_row(fsync: Timing) -> EvidenceRow:
    return make_latency_row("Mean fsync", fsync.mean, ELEVATED_FSYNC_SECONDS)


def make_ping_row(seconds: float) -> EvidenceRow:
    """A request that needs no disk tells a slow process from a slow disk."""
    return make_latency_row("Diskless read", seconds, SLOW_RESPONSE_SECONDS)


def make_pause_row(seconds: float) -> EvidenceRow:
    return make_latency_row("Longest pause", seconds, NOTABLE_WAIT_SECONDS)


def make_slowest_fsync_row(seconds: float) -> EvidenceRow:
    return make_latency_row("Slowest fsync", seconds, SLOW_FSYNC_SECONDS, is_lower_bound=True)


def has_slow_requests(metrics: DiskMetrics) -> bool:
    return metrics.requests.mean >= SLOW_MEAN_REQUEST_SECONDS


def is_notable(episode: Episode) -> bool:
    return episode.worst >= NOTABLE_WAIT_SECONDS or episode.seconds >= NOTABLE_EPISODE_SECONDS


def _assess_member(
    view: ClusterView,
    row: MemberHealth,
    all_episodes: Sequence[Episode],
    all_activities: Sequence[ActivityPeriod],
    path_delays: set[Delay],
) -> Harm:
    activities = tuple(
        period for period in all_activities if period.affects_all or period.member_id == row.member.id
    )
    expected = [period for period in activities if not period.is_repeated]
    episodes = _list_unexplained_episodes(row.member.id, all_episodes, expected)
    profile = get_current_profile(view)
    member_profile = profile.find_member(row.member.id) if profile else None
    measured_at = profile.at if profile else view.now
    is_expected = any(period.start <= measured_at <= period.end + 3 for period in expected)
    own_episodes = [episode for episode in episodes if not path_delays.issuperset(episode.delays)]
    level = max(
        rate_episodes(own_episodes, view.now), min(rate_episodes(episodes, view.now), HarmLevel.SLIGHT)
    )
    age = view.now - episodes[-1].end if episodes else 0.0
    symptoms = [*list_read_symptoms(row), *_list_steady_symptoms(view, row, member_profile)]
    unexpected = [] if is_expected else symptoms.copy()
    if metrics := get_recent_metrics(view, row):
        # The window still holds the few long stalls of an operation that has finished.
        is_explained = has_activity_since(activities, view.now - (metrics.window or 0.0))
        if not is_explained or unexpected or level >= HarmLevel.CLEAR or has_slow_disk(row, metrics):
            alert_symptoms = list(list_alert_symptoms(row, metrics))
            symptoms += alert_symptoms
            unexpected += alert_symptoms
    if level < HarmLevel.CLEAR and (stalls := _find_stalls_since_start(member_profile, activities)):
        symptoms.append(stalls)
        unexpected.append(stalls)
    is_degraded = not is_expected and _is_degraded(row, member_profile)
    if unexpected:
        is_severe = any(symptom.is_severe for symptom in unexpected)
        level, age = max(level, HarmLevel.SEVERE if is_severe else HarmLevel.CLEAR), 0.0
    elif level is HarmLevel.NONE and (
        symptoms or is_degraded or _has_slight_symptoms(row, member_profile, profile)
    ):
        level, age = HarmLevel.SLIGHT, 0.0
    symptoms.sort(key=lambda symptom: (not symptom.is_severe, not symptom.is_local))
    # The duration of an election is only an estimate.
    longest_wait = max(
        (episode.worst for episode in all_episodes if episode.worst > ELECTION_SECONDS), default=0.0
    )
    return Harm(level, episodes, tuple(symptoms), age, activities, is_expected, is_degraded, longest_wait)


def has_activity_since(activities: Sequence[ActivityPeriod], since: float) -> bool:
    """Return whether routine work, such as a start or a backup, explains slow samples since that time."""
    return any(
        not period.is_repeated and period.activity is not Activity.FAILURE and period.end >= since
        for period in activities
    )


def _find_stalls_since_start(
    profile: MemberProfile | None, activities: Sequence[ActivityPeriod]
) -> Symptom | None:
    """Find long fsyncs in the histogram of a young process. etcd logs only those of over a second.

    A start explains slow requests, but not a stalling disk.
    """
    lifetime = profile.lifetime if profile else None
    if lifetime is None or (lifetime.window or 0.0) > RECURRING_HARM_SECONDS:
        return None
    fsync = lifetime.fsync
    if fsync.slow_count < MIN_NOTABLE_EPISODES or fsync.slowest < LONG_WAIT_SECONDS:
        return None
    if any(period.activity in (Activity.BACKUP, Activity.DEFRAGMENTATION) for period in activities):
        return None
    return Symptom(SymptomKind.FSYNCS, make_slowest_fsync_row(fsync.slowest))


def _list_unexplained_episodes(
    member_id: int, episodes: Sequence[Episode], expected: Sequence[ActivityPeriod]
) -> tuple[Episode, ...]:
    delays = [
        delay
        for episode in episodes
        if not any(period.ends_outage(episode, member_id) for period in expected)
        for delay in episode.delays
        if not any(period.covers(delay) for period in expected)
    ]
    return tuple(group_into_episodes(delays))


def _is_recurring(episodes: Sequence[Episode]) -> bool:
    # A long wait counts for more than other notable episodes, so that two of them are enough.
    weight = sum(
        1.5 if episode.worst > LONG_WAIT_SECONDS else 1 for episode in episodes if is_notable(episode)
    )
    return weight >= MIN_NOTABLE_EPISODES or len(episodes) >= MIN_BRIEF_EPISODES


def rate_episodes(episodes: Sequence[Episode], now: float) -> HarmLevel:
    """Rate the episodes by how often they came, how long they lasted, and how long ago the last one was."""
    # A stray delay must not keep a fault alive that has ended.
    counted = episodes if len(episodes) >= MIN_BRIEF_EPISODES else list(filter(is_notable, episodes))
    if not counted:
        return HarmLevel.NONE
    age = now - counted[-1].end
    is_recurring = _is_recurring(episodes)
    if age > (RECURRING_HARM_SECONDS if is_recurring else ENDED_HARM_SECONDS):
        return HarmLevel.NONE
    delayed_seconds = sum(episode.seconds for episode in counted)
    has_long_stall = counted[-1].worst >= 3 * STALL_SECONDS
    if not (is_recurring or has_long_stall or delayed_seconds >= MIN_DELAYED_SECONDS):
        return HarmLevel.SLIGHT if age <= ONGOING_SECONDS else HarmLevel.NONE
    stalls = [episode for episode in counted if episode.worst >= STALL_SECONDS]
    keeps_stalling = len(stalls) >= MIN_SEVERE_STALLS and now - stalls[-1].end <= RECURRING_HARM_SECONDS
    long_waits = [episode for episode in counted if episode.worst >= LONG_WAIT_SECONDS]
    stays_slow = sum(episode.seconds for episode in long_waits) >= MIN_SEVERE_SECONDS and (
        now - long_waits[-1].end <= (ENDED_HARM_SECONDS if is_recurring else ONGOING_SECONDS)
    )
    is_confirmed = any(episode.is_confirmed for episode in counted)
    return HarmLevel.SEVERE if is_confirmed and (keeps_stalling or stays_slow) else HarmLevel.CLEAR


def _list_steady_symptoms(
    view: ClusterView, row: MemberHealth, profile: MemberProfile | None
) -> Iterator[Symptom]:
    """Describe what has been slow throughout the profile or, without one, in the latest metrics."""
    if profile is not None and profile.metrics is not None:
        requests, fsync = profile.metrics.requests, profile.metrics.fsync
        if profile.shows_throughout(has_slow_requests):
            measurement = make_latency_row("Mean request", requests.mean, SLOW_MEAN_REQUEST_SECONDS)
            yield Symptom(SymptomKind.REQUESTS, measurement)
        # A very slow disk finishes no fsync at all in some slices.
        if is_fsync_elevated(fsync) and profile.shows_throughout(
            lambda metrics: not metrics.fsync.count or metrics.fsync.mean >= ELEVATED_FSYNC_SECONDS
        ):
            yield Symptom(SymptomKind.FSYNCS, make_fsync_row(fsync), is_unsupported=True)
    else:
        recent = [metrics for at, metrics in list_intervals(view, row) if view.now - at <= 35]
        seconds = sum(metrics.window or 0.0 for metrics in recent)
        if seconds >= MIN_STEADY_SECONDS and all(map(has_slow_requests, recent)):
            mean = min(metrics.requests.mean for metrics in recent)
            measurement = make_latency_row(
                "Mean request", mean, SLOW_MEAN_REQUEST_SECONDS, is_lower_bound=True
            )
            yield Symptom(SymptomKind.REQUESTS, measurement)
    if profile and view.profile and (pause := _find_pause(view.profile, row.member.id)):
        yield Symptom(SymptomKind.LOCAL_READS, make_pause_row(pause))


def _find_pause(profile: Profile, member_id: int) -> float | None:
    """Return the longest time for which the member's process alone stood still during the profile.

    One pause is enough, because etcd cannot log the requests that wait while it is not running. A pause of
    all members at once is more likely one of this machine or its network.
    """
    pauses = {member.member_id: max(member.response_delays, default=0.0) for member in profile.members}
    pause = pauses.pop(member_id, 0.0)
    is_alone = min(pauses.values(), default=pause) < pause / 2
    return pause if pause >= STALL_SECONDS / 2 and is_alone else None


def _is_degraded(row: MemberHealth, profile: MemberProfile | None) -> bool:
    if profile is None:
        return False
    # A flood of quick requests hides the slow ones in the mean, but not from etcdtui's own requests.
    return (
        profile.shows_throughout(lambda metrics: metrics.requests.mean >= ELEVATED_MEAN_REQUEST_SECONDS)
        or get_quorum_read_latency(row) >= SLOW_MEAN_REQUEST_SECONDS
        or (compute_percentile(profile.response_delays, 0.5) or 0.0) >= SLOW_RESPONSE_SECONDS
    )


def _has_slight_symptoms(row: MemberHealth, member: MemberProfile | None, profile: Profile | None) -> bool:
    """Return whether anything in the profile is slower than it should be, if only briefly."""
    if member is None or profile is None:
        return False
    if member.metrics is None or row.state is not MemberState.HEALTHY or is_cpu_starved(row):
        return True
    traffic = member.metrics.traffic
    return (
        (member.response_delay or 0.0) >= SLOW_RESPONSE_SECONDS
        or any(is_fsync_elevated(metrics.fsync) or has_slow_requests(metrics) for metrics in member.slices)
        or traffic.defragmenting
        or traffic.compacting >= HIGH_COMPACTION_FRACTION
        or any(
            max(link.round_trips, default=0.0) > RTT_RECOMMENDED_SECONDS
            for link in profile.links
            if member.member_id in (link.source, link.target)
        )
    )
