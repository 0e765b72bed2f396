groups:
- name: mcdns
  rules:
  - alert: McdnsWorkloadFailing
    annotations:
      description: Run `mcdns status -n {{$labels.namespace}}`.
      runbook_url: docs/guides/alerts.md#mcdnsworkloadfailing
      summary: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}: it is down, or mcdns refuses it ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, workload_namespace, workload_kind, workload, reason)
      (label_replace(mcdns_workload_problem{severity='error'}, 'namespace', '$1',
      'workload_namespace', '(.*)'))
    for: 2m
    labels:
      scope: namespace
      severity: warning
      subject: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}"
  - alert: McdnsWorkloadDegraded
    annotations:
      description: Run `mcdns status -n {{$labels.namespace}}`.
      runbook_url: docs/guides/alerts.md#mcdnsworkloaddegraded
      summary: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}: it is not served as intended ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, workload_namespace, workload_kind, workload, reason)
      (label_replace(mcdns_workload_problem{severity='warning',reason!='failed-over'},
      'namespace', '$1', 'workload_namespace', '(.*)'))
    for: 15m
    labels:
      scope: namespace
      severity: warning
      subject: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}"
  - alert: McdnsWorkloadDegraded
    annotations:
      description: Run `mcdns status -n {{$labels.namespace}}`.
      runbook_url: docs/guides/alerts.md#mcdnsworkloaddegraded
      summary: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}: it is not served as intended (failed-over)"
    expr: >-
      max by (job, namespace, workload_namespace, workload_kind, workload, reason)
      (label_replace(mcdns_workload_problem{reason='failed-over'} unless
      count_over_time((mcdns_workload_problem{reason='failed-over'} unless
      mcdns_workload_problem{reason='failed-over'} offset 1m)[30m:1m]) > 3, 'namespace', '$1',
      'workload_namespace', '(.*)'))
    for: 2m
    labels:
      reason: failed-over
      scope: namespace
      severity: warning
      subject: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}"
  - alert: McdnsWorkloadDegraded
    annotations:
      description: Run `mcdns status -n {{$labels.namespace}}`.
      runbook_url: docs/guides/alerts.md#mcdnsworkloaddegraded
      summary: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}: it is not served as intended (flapping)"
    expr: >-
      max by (job, namespace, workload_namespace, workload_kind, workload, reason)
      (label_replace(count_over_time((mcdns_workload_problem{reason='failed-over'} unless
      mcdns_workload_problem{reason='failed-over'} offset 1m)[30m:1m]) > 3,
      'namespace', '$1', 'workload_namespace', '(.*)'))
    for: 0m
    labels:
      reason: flapping
      scope: namespace
      severity: warning
      subject: "{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}"
  - alert: McdnsAbsent
    annotations:
      description: Run `mcdns status`. If it is ok, check the ServiceMonitor and the NetworkPolicy.
      runbook_url: docs/guides/alerts.md#mcdnsabsent
      summary: "mcdns: no replica is scraped (absent)"
    expr: absent(mcdns_zones)
    for: 5m
    labels:
      reason: absent
      scope: installation
      severity: critical
      subject: mcdns
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "replica {{ or $labels.pod $labels.instance }}: it is down or impaired (down)"
    expr: >-
      max by (job, namespace, instance, pod) (up) == 0 and on (job, namespace)
      mcdns_zones
    for: 10m
    labels:
      reason: down
      scope: installation
      severity: warning
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "job {{ $labels.job }}: it is down or impaired (server-not-ready)"
    expr: >-
      max by (job, namespace) (mcdns_problem{reason='server-not-ready'} and on (job,
      namespace, instance, pod) mcdns_zones > 0) unless on (job, namespace)
      mcdns_problem{check='signing',severity='error',reason!~'delegation-.*|signatures-expired'}
    for: 10m
    labels:
      reason: server-not-ready
      scope: installation
      severity: critical
      subject: job {{ $labels.job }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "replica {{ or $labels.pod $labels.instance }}: it is down or impaired (zones-missing)"
    expr: >-
      max by (job, namespace, instance, pod) (mcdns_zones) < on (job, namespace)
      group_left () max by (job, namespace) (mcdns_zones)
    for: 10m
    labels:
      reason: zones-missing
      scope: installation
      severity: critical
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "replica {{ or $labels.pod $labels.instance }}: it is down or impaired (state-directory)"
    expr: >-
      max by (job, namespace, instance, pod) (mcdns_state_problems or
      mcdns_problem{reason=~'state-.*'}) > 0
    for: 10m
    labels:
      reason: state-directory
      scope: installation
      severity: warning
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "replica {{ or $labels.pod $labels.instance }}: it is down or impaired (slow-updates)"
    expr: >-
      histogram_quantile(0.99, sum by (job, namespace, instance, pod, le)
      (rate(mcdns_update_seconds_bucket[10m]))) > 1
    for: 15m
    labels:
      reason: slow-updates
      scope: installation
      severity: warning
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "replica {{ or $labels.pod $labels.instance }}: it is down or impaired (answers-unsent)"
    expr: sum by (job, namespace, instance, pod) (rate(mcdns_dns_unsent_total[5m])) > 1
    for: 5m
    labels:
      reason: answers-unsent
      scope: installation
      severity: warning
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsReplicaUnhealthy
    annotations:
      description: Run `mcdns status`, and check the Pod, its volume and its node.
      runbook_url: docs/guides/alerts.md#mcdnsreplicaunhealthy
      summary: "job {{ $labels.job }}: it is down or impaired (probes-impossible)"
    expr: sum by (job, namespace) (rate(mcdns_probes_total{result='local_error'}[5m])) > 0
    for: 15m
    labels:
      reason: probes-impossible
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsFault
    annotations:
      description: Save the log of the Pod for a bug report, then delete the Pod.
      runbook_url: docs/guides/alerts.md#mcdnsfault
      summary: "replica {{ or $labels.pod $labels.instance }}: a bug in mcdns ended a query or a task (internal-error)"
    expr: >-
      max by (job, namespace, instance, pod) (increase(mcdns_dns_panics_total[1h]) >
      0 or mcdns_dns_lost_threads > 0 or increase(mcdns_faults_total[1h]) > 0 or
      mcdns_problem{reason='internal-error'})
    for: 0m
    labels:
      reason: internal-error
      scope: installation
      severity: critical
      subject: replica {{ or $labels.pod $labels.instance }}
  - alert: McdnsServerFailures
    annotations:
      description: Run `mcdns status`, and `mcdns explain NAME` for a name that fails.
      runbook_url: docs/guides/alerts.md#mcdnsserverfailures
      summary: "job {{ $labels.job }}: more than 1% of the answers are SERVFAIL (servfail)"
    expr: >-
      sum by (job, namespace) (rate(mcdns_dns_answers_total{rcode='SERVFAIL'}[5m])) >
      0.01 * sum by (job, namespace) (rate(mcdns_dns_queries_total[5m]))
    for: 5m
    labels:
      reason: servfail
      scope: installation
      severity: critical
      subject: job {{ $labels.job }}
  - alert: McdnsMemberDown
    annotations:
      description: Run `mcdns status`. Repair the member. If you cordon it, uncordon it later.
      runbook_url: docs/guides/alerts.md#mcdnsmemberdown
      summary: "{{ $labels.subject }}: the member is down or cannot be read ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{check='members',severity='error'})
    for: 5m
    labels:
      scope: installation
      severity: critical
  - alert: McdnsMemberTokenExpiring
    annotations:
      description: Restore access to the member, or run `mcdns join {{$labels.cluster}}` again.
      runbook_url: docs/guides/alerts.md#mcdnsmembertokenexpiring
      summary: "cluster {{ $labels.cluster }}: its token was not renewed (token-expiring)"
    expr: >-
      max by (job, namespace, cluster) (mcdns_member_token_expiry_timestamp_seconds)
      - time() < clamp_max(max by (job, namespace, cluster)
      (mcdns_member_token_lifetime_seconds) / 2, 7 * 86400)
    for: 15m
    labels:
      reason: token-expiring
      scope: installation
      severity: warning
      subject: cluster {{ $labels.cluster }}
  - alert: McdnsDrainStuck
    annotations:
      description: Do not stop the cluster. Run `kubectl describe drains --all-namespaces`.
      runbook_url: docs/guides/alerts.md#mcdnsdrainstuck
      summary: "{{ $labels.subject }}: it cannot finish as written ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{check='names',subject=~'Drain .*'})
    for: 10m
    labels:
      scope: installation
      severity: warning
  - alert: McdnsDrainStuck
    annotations:
      description: Do not stop the cluster. Run `kubectl describe drains --all-namespaces`.
      runbook_url: docs/guides/alerts.md#mcdnsdrainstuck
      summary: "a Drain in phase {{ $labels.phase }}: it cannot finish as written (stopped)"
    expr: >-
      max by (job, namespace, phase)
      (mcdns_drains{phase=~'NotStarted|Paused|Blocked'}) > 0 unless on (job, namespace) mcdns_problem{check='names',subject=~'Drain .*'}
    for: 10m
    labels:
      reason: stopped
      scope: installation
      severity: warning
      subject: a Drain in phase {{ $labels.phase }}
  - alert: McdnsDrainStuck
    annotations:
      description: Do not stop the cluster. Run `kubectl describe drains --all-namespaces`.
      runbook_url: docs/guides/alerts.md#mcdnsdrainstuck
      summary: "a Drain in phase {{ $labels.phase }}: it cannot finish as written (waiting)"
    expr: max by (job, namespace, phase) (mcdns_drains{phase='Waiting'}) > 0
    for: 30m
    labels:
      reason: waiting
      scope: installation
      severity: warning
      subject: a Drain in phase {{ $labels.phase }}
  - alert: McdnsSiteDown
    annotations:
      description: Run `mcdns sites` here, and `mcdns status` at that site.
      runbook_url: docs/guides/alerts.md#mcdnssitedown
      summary: "Site {{ $labels.site }}: it is silent, has no leader or has never reported (site-down)"
    expr: >-
      max by (job, namespace, site, role) (mcdns_site_up) == 0 or on (job, namespace,
      site) max by (job, namespace, site)
      (label_replace(mcdns_problem{reason=~'site-(silent|token-rejected|report-missing)'}, 'site', '$1', 'subject', '.*[ /](.*)'))
    for: 2m
    labels:
      reason: site-down
      scope: installation
      severity: critical
      subject: Site {{ $labels.site }}
  - alert: McdnsLinkImpaired
    annotations:
      description: Run `mcdns status` and `mcdns sites` at each site.
      runbook_url: docs/guides/alerts.md#mcdnslinkimpaired
      summary: "{{ $labels.subject }}: a link fails, or the sites differ ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{check='links',severity='warning',reason!~'site-(silent|token-rejected|report-missing)'})
    for: 15m
    labels:
      scope: installation
      severity: warning
  - alert: McdnsLinkImpaired
    annotations:
      description: Run `mcdns status` and `mcdns sites` at each site.
      runbook_url: docs/guides/alerts.md#mcdnslinkimpaired
      summary: "peer {{ $labels.peer }}: a link fails, or the sites differ (peer-unreadable)"
    expr: min by (job, namespace, peer) (mcdns_probe_peer_up) == 0
    for: 5m
    labels:
      reason: peer-unreadable
      scope: installation
      severity: warning
      subject: peer {{ $labels.peer }}
  - alert: McdnsLinkImpaired
    annotations:
      description: Run `mcdns status` and `mcdns sites` at each site.
      runbook_url: docs/guides/alerts.md#mcdnslinkimpaired
      summary: "{{ $labels.zone }} at {{ $labels.publisher }}: a link fails, or the sites differ (lease-flapping)"
    expr: >-
      max by (job, namespace, publisher, zone) (changes(mcdns_site_publishing[30m]))
      > 5
    for: 0m
    labels:
      reason: lease-flapping
      scope: installation
      severity: warning
      subject: "{{ $labels.zone }} at {{ $labels.publisher }}"
  - alert: McdnsWriterBehind
    annotations:
      description: Check the host's API server, and read the Events of the Lease `mcdns`.
      runbook_url: docs/guides/alerts.md#mcdnswriterbehind
      summary: "job {{ $labels.job }}: statuses and DNSEndpoints are out of date (no-leader)"
    expr: max by (job, namespace) (mcdns_leader) == 0
    for: 2m
    labels:
      reason: no-leader
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsWriterBehind
    annotations:
      description: Check the host's API server, and read the Events of the Lease `mcdns`.
      runbook_url: docs/guides/alerts.md#mcdnswriterbehind
      summary: "job {{ $labels.job }}: statuses and DNSEndpoints are out of date (backlog)"
    expr: max by (job, namespace) (mcdns_writer_oldest_seconds) > 120
    for: 5m
    labels:
      reason: backlog
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsWriterBehind
    annotations:
      description: Check the host's API server, and read the Events of the Lease `mcdns`.
      runbook_url: docs/guides/alerts.md#mcdnswriterbehind
      summary: "job {{ $labels.job }}: statuses and DNSEndpoints are out of date (other-writer)"
    expr: max by (job, namespace) (mcdns_writer_stopped) > 0
    for: 5m
    labels:
      reason: other-writer
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsPublishHeld
    annotations:
      description: Run `mcdns plan`. Undo the change, or release it with its checksum.
      runbook_url: docs/guides/alerts.md#mcdnspublishheld
      summary: "{{ $labels.zone }} at {{ $labels.publisher }}: a mass deletion waits for confirmation (publish-held)"
    expr: >-
      max by (job, namespace, publisher, zone) (mcdns_publish_held unless
      mcdns_publish_held == mcdns_publish_held_by_namespace) > 0
    for: 0m
    labels:
      reason: publish-held
      scope: installation
      severity: critical
      subject: "{{ $labels.zone }} at {{ $labels.publisher }}"
  - alert: McdnsPublishHeld
    annotations:
      description: Run `mcdns plan`. Undo the change, or release it with its checksum.
      runbook_url: docs/guides/alerts.md#mcdnspublishheld
      summary: "{{ $labels.zone }} at {{ $labels.publisher }}: a mass deletion waits for confirmation (namespace-held)"
    expr: max by (job, namespace, publisher, zone) (mcdns_publish_held_by_namespace) > 0
    for: 0m
    labels:
      reason: namespace-held
      scope: installation
      severity: warning
      subject: "{{ $labels.zone }} at {{ $labels.publisher }}"
  - alert: McdnsPublisherFailing
    annotations:
      description: Run `mcdns status` for the error, and `mcdns plan` for the pending changes.
      runbook_url: docs/guides/alerts.md#mcdnspublisherfailing
      summary: "{{ $labels.subject }}: changes and failovers do not reach the provider ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{check=~'publish.*',severity='error',reason!='publish-held'})
    for: 5m
    labels:
      scope: installation
      severity: critical
  - alert: McdnsPublisherFailing
    annotations:
      description: Run `mcdns status` for the error, and `mcdns plan` for the pending changes.
      runbook_url: docs/guides/alerts.md#mcdnspublisherfailing
      summary: "{{ $labels.zone }} at {{ $labels.publisher }}: changes and failovers do not reach the provider (no-site-publishes)"
    expr: >-
      max by (job, namespace, publisher, zone) (mcdns_site_publishing) == 0 unless on
      (job, namespace)
      mcdns_problem{check=~'publish.*',severity='error',reason!='publish-held'}
    for: 5m
    labels:
      reason: no-site-publishes
      scope: installation
      severity: critical
      subject: "{{ $labels.zone }} at {{ $labels.publisher }}"
  - alert: McdnsSecondariesUninformed
    annotations:
      description: The log names them; `mcdns lookup APEX SOA --server ADDR` shows their serial.
      runbook_url: docs/guides/alerts.md#mcdnssecondariesuninformed
      summary: "job {{ $labels.job }}: secondaries do not acknowledge notifications (notify-failed)"
    expr: max by (job, namespace) (increase(mcdns_notify_failed_total[30m])) > 3
    for: 0m
    labels:
      reason: notify-failed
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsDelegationWrong
    annotations:
      description: >-
        Run `mcdns status`, and `mcdns check --delegation ZONE` from outside the
        cluster.
      runbook_url: docs/guides/alerts.md#mcdnsdelegationwrong
      summary: "{{ $labels.subject }}: the parent zone, the name servers and the DNS Service do not match ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{reason=~'delegation-.*|dns-service-.*|name-server',check!~'publish.*',severity='error'})
    for: 2m
    labels:
      scope: installation
      severity: critical
  - alert: McdnsDelegationWrong
    annotations:
      description: >-
        Run `mcdns status`, and `mcdns check --delegation ZONE` from outside the
        cluster.
      runbook_url: docs/guides/alerts.md#mcdnsdelegationwrong
      summary: "{{ $labels.subject }}: the parent zone, the name servers and the DNS Service do not match ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{reason=~'delegation-.*|dns-service-.*|name-server',severity='warning'}) unless on (job,
      namespace) mcdns_problem{reason=~'site-silent|dns-service-.*',severity='error'}
    for: 15m
    labels:
      scope: installation
      severity: warning
  - alert: McdnsDelegationWrong
    annotations:
      description: >-
        Run `mcdns status`, and `mcdns check --delegation ZONE` from outside the
        cluster.
      runbook_url: docs/guides/alerts.md#mcdnsdelegationwrong
      summary: "zone {{ $labels.zone }}: the parent zone, the name servers and the DNS Service do not match (rollover-awaiting-ds)"
    expr: >-
      max by (job, namespace, zone) (mcdns_dnssec_rollover_phase{phase='AwaitingDs'})
      > 0
    for: 3d
    labels:
      reason: rollover-awaiting-ds
      scope: installation
      severity: warning
      subject: zone {{ $labels.zone }}
  - alert: McdnsSigningFailing
    annotations:
      description: Run `mcdns status` and `mcdns dnssec status`. Do not create a new key.
      runbook_url: docs/guides/alerts.md#mcdnssigningfailing
      summary: "{{ $labels.subject }}: its keys, stored records or signatures are unusable, or soon will be ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{check='signing',severity='error',reason!~'delegation-.*|signatures-expired'})
    for: 2m
    labels:
      scope: installation
      severity: critical
  - alert: McdnsSigningFailing
    annotations:
      description: Run `mcdns status` and `mcdns dnssec status`. Do not create a new key.
      runbook_url: docs/guides/alerts.md#mcdnssigningfailing
      summary: "zone {{ $labels.zone }}: its keys, stored records or signatures are unusable, or soon will be (no-keys)"
    expr: >-
      min by (job, namespace, zone) (mcdns_dnssec_keys) == 0 unless on (job,
      namespace)
      mcdns_problem{check='signing',severity='error',reason!~'delegation-.*|signatures-expired'}
    for: 2m
    labels:
      reason: no-keys
      scope: installation
      severity: critical
      subject: zone {{ $labels.zone }}
  - alert: McdnsSigningFailing
    annotations:
      description: Run `mcdns status` and `mcdns dnssec status`. Do not create a new key.
      runbook_url: docs/guides/alerts.md#mcdnssigningfailing
      summary: "zone {{ $labels.zone }}: its keys, stored records or signatures are unusable, or soon will be (signatures-expiring)"
    expr: >-
      min by (job, namespace, zone) (mcdns_dnssec_signature_expiry_timestamp_seconds)
      - time() < 3 * 86400
    for: 15m
    labels:
      reason: signatures-expiring
      scope: installation
      severity: critical
      subject: zone {{ $labels.zone }}
  - alert: McdnsDynamicUpdatesFailing
    annotations:
      description: Run `mcdns status`. The log gives the reason for each refusal.
      runbook_url: docs/guides/alerts.md#mcdnsdynamicupdatesfailing
      summary: "zone {{ $labels.zone }}: changes from clients are refused, or soon will be (servfail)"
    expr: >-
      sum by (job, namespace, zone)
      (increase(mcdns_dynamic_updates_total{rcode='SERVFAIL'}[30m])) > 3
    for: 0m
    labels:
      reason: servfail
      scope: installation
      severity: warning
      subject: zone {{ $labels.zone }}
  - alert: McdnsDynamicUpdatesFailing
    annotations:
      description: Run `mcdns status`. The log gives the reason for each refusal.
      runbook_url: docs/guides/alerts.md#mcdnsdynamicupdatesfailing
      summary: "zone {{ $labels.zone }}: changes from clients are refused, or soon will be (near-limit)"
    expr: >-
      max by (job, namespace, zone) (mcdns_dynamic_records_bytes /
      mcdns_dynamic_records_limit_bytes) > 0.8
    for: 15m
    labels:
      reason: near-limit
      scope: installation
      severity: warning
      subject: zone {{ $labels.zone }}
  - alert: McdnsDynamicUpdatesFailing
    annotations:
      description: Run `mcdns status`. The log gives the reason for each refusal.
      runbook_url: docs/guides/alerts.md#mcdnsdynamicupdatesfailing
      summary: "the webhook: changes from clients are refused, or soon will be (webhook-{{ $labels.outcome }})"
    expr: >-
      sum by (job, namespace, outcome)
      (increase(mcdns_webhook_calls_total{outcome=~'failed|full|held'}[10m])) > 0
    for: 15m
    labels:
      reason: webhook-{{ $labels.outcome }}
      scope: installation
      severity: warning
      subject: the webhook
  - alert: McdnsVerdictError
    annotations:
      description: Run `mcdns status --scope installation`.
      runbook_url: docs/guides/alerts.md#mcdnsverdicterror
      summary: "{{ $labels.subject }}: the installation has an error ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{severity='error'} unless mcdns_problem{reason='server-not-ready'} unless
      mcdns_problem{reason=~'state-.*'} unless mcdns_problem{reason='internal-error'} unless
      mcdns_problem{check='members',severity='error'} unless mcdns_problem{reason='token-renewal-failed'}
      unless mcdns_problem{check='names',subject=~'Drain .*'} unless
      mcdns_problem{reason=~'site-(silent|token-rejected|report-missing)'} unless
      mcdns_problem{reason='peer-unreadable'} unless mcdns_problem{reason='publish-held'} unless
      mcdns_problem{check=~'publish.*',severity='error',reason!='publish-held'} unless
      mcdns_problem{reason=~'delegation-.*|dns-service-.*|name-server',check!~'publish.*',severity='error'} unless mcdns_problem{check='signing',severity='error',reason!~'delegation-.*|signatures-expired'} unless mcdns_problem{reason='signatures-expired'})
    for: 10m
    labels:
      scope: installation
      severity: critical
  - alert: McdnsVerdictError
    annotations:
      description: Run `mcdns status --scope installation`.
      runbook_url: docs/guides/alerts.md#mcdnsverdicterror
      summary: "job {{ $labels.job }}: the installation has an error (no-zones)"
    expr: max by (job, namespace) (mcdns_zones) == 0
    for: 2m
    labels:
      reason: no-zones
      scope: installation
      severity: critical
      subject: job {{ $labels.job }}
  - alert: McdnsVerdictWarning
    annotations:
      description: Run `mcdns status --scope installation`.
      runbook_url: docs/guides/alerts.md#mcdnsverdictwarning
      summary: "{{ $labels.subject }}: the installation has a warning ({{ $labels.reason }})"
    expr: >-
      max by (job, namespace, check, subject, reason)
      (mcdns_problem{severity='warning'} unless mcdns_problem{reason='server-not-ready'} unless
      mcdns_problem{reason=~'state-.*'} unless mcdns_problem{reason='internal-error'} unless
      mcdns_problem{reason='token-renewal-failed'} unless mcdns_problem{check='names',subject=~'Drain
      .*'} unless mcdns_problem{reason=~'site-(silent|token-rejected|report-missing)'}
      unless
      mcdns_problem{check='links',severity='warning',reason!~'site-(silent|token-rejected|report-missing)'} unless mcdns_problem{reason='peer-unreadable'} unless
      mcdns_problem{reason='publish-held'} unless
      mcdns_problem{reason=~'delegation-.*|dns-service-.*|name-server',severity='warning'} unless
      mcdns_problem{reason='signatures-expired'}) unless on (job, namespace) mcdns_problem{reason='no-zones'}
    for: 15m
    labels:
      scope: installation
      severity: warning
  - alert: McdnsVerdictWarning
    annotations:
      description: Run `mcdns status --scope installation`.
      runbook_url: docs/guides/alerts.md#mcdnsverdictwarning
      summary: "job {{ $labels.job }}: the installation has a warning (problems-omitted)"
    expr: max by (job, namespace) (mcdns_problems_omitted) > 0
    for: 15m
    labels:
      reason: problems-omitted
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
  - alert: McdnsVerdictWarning
    annotations:
      description: Run `mcdns status --scope installation`.
      runbook_url: docs/guides/alerts.md#mcdnsverdictwarning
      summary: "job {{ $labels.job }}: the installation has a warning (flapping)"
    expr: >-
      max by (job, namespace)
      (increase(mcdns_traffic_transitions_total{kind='failback'}[30m])) > 3 * clamp_min(max by (job, namespace) (mcdns_traffic_policies), 1)
      unless on (job, namespace)
      count_over_time((mcdns_workload_problem{reason='failed-over'} unless mcdns_workload_problem{reason='failed-over'} offset 1m)[30m:1m]) > 3
    for: 5m
    labels:
      reason: flapping
      scope: installation
      severity: warning
      subject: job {{ $labels.job }}
