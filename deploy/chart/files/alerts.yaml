groups:
- name: mcdns
  rules:
  - alert: McdnsAbsent
    annotations:
      description: >-
        Ask the name server with dig. If it answers, look at the ServiceMonitor and the
        NetworkPolicy; else at the pods.
      summary: No replica is scraped
    expr: absent(mcdns_zones)
    for: 5m
    labels:
      severity: critical
  - alert: McdnsVerdictError
    annotations:
      description: "`mcdns status` names the cause and the next command."
      summary: A check of the installation has an error
    expr: max by (job, check) (mcdns_verdict) > 1
    for: 10m
    labels:
      severity: critical
  - alert: McdnsLinkImpaired
    annotations:
      description: Run `mcdns status` at this site.
      summary: A link works in one direction or not at all, or the sites differ
    expr: max by (job) (mcdns_verdict{check="links"}) == 1
    for: 15m
    labels:
      severity: warning
  - alert: McdnsNoZones
    annotations:
      description: >-
        Ask /readyz and /findings of the admin port what is missing; look for Domains
        in the system namespace.
      summary: No replica has a zone to answer for
    expr: max by (job) (mcdns_zones) == 0
    for: 2m
    labels:
      severity: critical
  - alert: McdnsReplicasDisagree
    annotations:
      description: "Compare /readyz of the pods: one of them has a source that the other cannot read."
      summary: Replicas serve different numbers of zones
    expr: max by (job) (mcdns_zones) != min by (job) (mcdns_zones)
    for: 10m
    labels:
      severity: critical
  - alert: McdnsStaleSource
    annotations:
      description: /readyz of the pod names the source. Answers stay until it is back.
      summary: A source cannot be read; answers are its last known ones
    expr: max by (job, pod) (mcdns_stale_sources) > 0
    for: 5m
    labels:
      severity: warning
  - alert: McdnsErrors
    annotations:
      description: "`kubectl get mcdns --all-namespaces` and /findings of the admin port say which object, why, and what to do."
      summary: Something that is wanted is not published
    expr: max by (job) (mcdns_findings{severity="error"}) > 0
    for: 15m
    labels:
      severity: warning
  - alert: McdnsStateProblem
    annotations:
      description: >-
        /readyz of the pod names the file and the cause. Check that the volume is
        healthy and not full. Repaired damage is reported until a restart.
      summary: >-
        The state directory cannot be written, or has a file that is damaged, missing
        or of a newer format
    expr: max by (job, pod) (mcdns_state_problems) > 0
    for: 10m
    labels:
      severity: warning
  - alert: McdnsWebhookRefusing
    annotations:
      description: "The log of the pod gives the reason: storage fails (failed), a limit is reached (full), or all names would be deleted (held)."
      summary: The webhook keeps refusing changes from external-dns
    expr: >-
      sum by (job, pod, outcome)
      (increase(mcdns_webhook_calls_total{outcome=~"failed|full|held"}[10m])) > 0
    for: 15m
    labels:
      severity: warning
  - alert: McdnsSlowUpdates
    annotations:
      description: Look at the processor time of the pod, and at how much changes (panel Changes).
      summary: Changes take more than a second to become answers
    expr: >-
      histogram_quantile(0.99, sum by (job, pod, le)
      (rate(mcdns_update_seconds_bucket[10m]))) > 1
    for: 15m
    labels:
      severity: warning
  - alert: McdnsServerFailures
    annotations:
      description: Panel Answers by zone says which zone; `mcdns explain NAME` why.
      summary: More than one answer in a hundred is SERVFAIL
    expr: >-
      sum by (job) (rate(mcdns_dns_answers_total{rcode="SERVFAIL"}[5m])) > 0.01 * sum
      by (job) (rate(mcdns_dns_queries_total[5m]))
    for: 5m
    labels:
      severity: critical
  - alert: McdnsAnswersUnsent
    annotations:
      description: "Look at the node's network: full socket buffers, a filter, a missing route."
      summary: Answers cannot be sent
    expr: sum by (job, pod) (rate(mcdns_dns_unsent_total[5m])) > 1
    for: 5m
    labels:
      severity: warning
  - alert: McdnsFault
    annotations:
      description: >-
        Keep the log of the pod for a report, and restart it if `/readyz` names the
        fault or threads are lost.
      summary: A query or a task was lost to a fault of the program
    expr: >-
      increase(mcdns_dns_panics_total[1h]) > 0 or mcdns_dns_lost_threads > 0 or
      increase(mcdns_faults_total[1h]) > 0
    for: 0m
    labels:
      severity: critical
  - alert: McdnsSecondariesUninformed
    annotations:
      description: The log names them; `mcdns lookup APEX SOA --server ADDR` shows their serial.
      summary: Secondaries do not acknowledge notifications
    expr: increase(mcdns_notify_failed_total[30m]) > 3
    for: 0m
    labels:
      severity: warning
  - alert: McdnsNoWriter
    annotations:
      description: >-
        Look at the Lease `mcdns` in the system namespace, and at whether the host's
        API server answers.
      summary: "No replica holds the Lease: answers go on, and nothing is written"
    expr: max by (job) (mcdns_leader) == 0
    for: 2m
    labels:
      severity: warning
  - alert: McdnsWriterBehind
    annotations:
      description: "`mcdns_writes_total` by outcome tells what the API server says; Events on the objects name the next step."
      summary: Statuses or DNSEndpoints wait for long to be written
    expr: max by (job) (mcdns_writer_oldest_seconds) > 120
    for: 5m
    labels:
      severity: warning
  - alert: McdnsPublishHeld
    annotations:
      description: "`mcdns plan` tells what; if it is meant, it prints the checksum that releases it."
      summary: Much of a zone would vanish at a publisher, and waits for a person
    expr: max by (job, publisher, zone) (mcdns_publish_held) > 0
    for: 0m
    labels:
      severity: critical
  - alert: McdnsPublisherFailing
    annotations:
      description: >-
        The condition `Published.<publisher>` of the Domain has the words of the other
        system.
      summary: A publisher cannot be read or written; what stands there stays
    expr: max by (job, publisher, zone) (mcdns_publish_failing) > 0
    for: 10m
    labels:
      severity: warning
  - alert: McdnsMemberUnread
    annotations:
      description: "`mcdns clusters` and the conditions of the KubeFedCluster say why."
      summary: A kind of objects of a cluster was never listed
    expr: min by (job, cluster) (mcdns_source_synced) == 0
    for: 10m
    labels:
      severity: warning
  - alert: McdnsMemberTokenExpiring
    annotations:
      description: >-
        Restore access to the member; see the Events of its KubeFedCluster. Once the
        token has expired, run `mcdns join NAME` again; `--non-expiring-token` prevents
        this.
      summary: The token for a member was not renewed and will expire
    expr: >-
      max by (job, cluster) (mcdns_member_token_expiry_timestamp_seconds) - time() <
      clamp_max(max by (job, cluster) (mcdns_member_token_lifetime_seconds) / 2, 7 *
      86400)
    for: 15m
    labels:
      severity: warning
  - alert: McdnsSomebodyElseWrites
    annotations:
      description: Turn the DNS controllers of KubeFed off; Events name the objects and the writer.
      summary: Objects are not written because somebody else writes them too
    expr: max by (job) (mcdns_writer_stopped) > 0
    for: 5m
    labels:
      severity: warning
  - alert: McdnsFailedOpen
    annotations:
      description: "`kubectl get trafficpolicies --all-namespaces --output wide` names the record. Check its backends, then the port and path of the check and the egress of the pods."
      summary: >-
        No IPv4 or no IPv6 address of a record passes its health check, so all of them
        are served
    expr: max by (job) (mcdns_traffic_records{state="failed_open"}) > 0
    for: 1m
    labels:
      severity: critical
  - alert: McdnsFailedOver
    annotations:
      description: >-
        The Events of the TrafficPolicy name the record; `mcdns explain NAME` says why
        each pool was removed.
      summary: A record is served from a less preferred tier
    expr: max by (job) (mcdns_traffic_records{state="failed_over"}) > 0
    for: 2m
    labels:
      severity: warning
  - alert: McdnsFailoverFlapping
    annotations:
      description: >-
        Find the unstable backend in the Events of the TrafficPolicies, and raise
        `successThreshold` or `failbackDelay`.
      summary: Traffic keeps moving between tiers
    expr: >-
      max by (job) (increase(mcdns_traffic_transitions_total{kind="failback"}[30m]))
      > 3 * clamp_min(max by (job) (mcdns_traffic_policies), 1)
    for: 0m
    labels:
      severity: warning
  - alert: McdnsTargetsFailing
    annotations:
      description: /findings of the admin port lists each address with the reason.
      summary: Addresses fail their health check and receive no traffic
    expr: max by (job) (mcdns_probe_targets{verdict="failing"}) > 0
    for: 15m
    labels:
      severity: warning
  - alert: McdnsProbesImpossible
    annotations:
      description: >-
        /findings of the pod gives the reason, such as a missing IPv6 route or too few
        file descriptors.
      summary: >-
        A replica cannot send some probes, so their targets stay in its answers
        unchecked
    expr: sum by (job, pod) (rate(mcdns_probes_total{result="local_error"}[5m])) > 0
    for: 15m
    labels:
      severity: warning
  - alert: McdnsPeerUnreachable
    annotations:
      description: The log gives the reason. Check the peer, its certificate and the shared token.
      summary: The probe results of a peer cannot be read, so it has no vote
    expr: min by (job, peer) (mcdns_probe_peer_up) == 0
    for: 5m
    labels:
      severity: warning
  - alert: McdnsDrainStuck
    annotations:
      description: >-
        The conditions of the Drain name the invalid field, or the names that have no
        healthy pool elsewhere.
      summary: A drain cannot finish; do not stop its cluster
    expr: max by (job, phase) (mcdns_drains{phase=~"NotStarted|Paused|Blocked"}) > 0
    for: 10m
    labels:
      severity: warning
  - alert: McdnsDrainWaiting
    annotations:
      description: >-
        The condition `Drained` says whether it waits for a publisher or for a long TTL
        to expire.
      summary: A drain has moved its traffic but is not complete
    expr: max by (job) (mcdns_drains{phase="Waiting"}) > 0
    for: 30m
    labels:
      severity: warning
  - alert: McdnsSiteDown
    annotations:
      description: "`mcdns sites` says which. Its last report stays in force. If it runs, its tokens may have expired: run `mcdns link CONTEXT...`. Otherwise restore it, or unlink it if it is gone for good."
      summary: A linked site is silent, has no leader or has never reported
    expr: max by (job, site, role) (mcdns_site_up) == 0
    for: 2m
    labels:
      severity: critical
  - alert: McdnsSiteReportRefused
    annotations:
      description: "`mcdns sites` gives the reason. For an agent, compare its clusters and namespaces with those of its Site."
      summary: The report of a site is refused, so its changes have no effect
    expr: max by (job, site) (mcdns_site_report_refused) > 0
    for: 5m
    labels:
      severity: warning
  - alert: McdnsSiteSettingsDiffer
    annotations:
      description: "`mcdns sites` names the topics. Install all servers with the same values."
      summary: Server sites have different settings, so their answers may differ
    expr: max by (job, site) (mcdns_site_differences) > 0
    for: 30m
    labels:
      severity: warning
  - alert: McdnsSiteConfigConflict
    annotations:
      description: "`mcdns findings` names the object and the winner. Make the copies equal, or delete the superseded one."
      summary: A configuration object is out of force, because another site has a newer copy
    expr: max by (job, site) (mcdns_site_config_conflicts) > 0
    for: 15m
    labels:
      severity: warning
  - alert: McdnsSiteCopiesDiffer
    annotations:
      description: "`mcdns findings` names the object and the sites. Apply the change at all sites, or revert it."
      summary: >-
        Sites use different copies of a configuration object, so their answers may
        differ
    expr: max by (job, site) (mcdns_site_config_diverged) > 0
    for: 30m
    labels:
      severity: warning
  - alert: McdnsSiteNoPublisher
    annotations:
      description: "`mcdns findings` at each server says why it cannot take the lease. A webhook provider needs a running coordinator."
      summary: No site writes a zone to its publisher
    expr: max by (job, publisher, zone) (mcdns_site_publishing) == 0
    for: 5m
    labels:
      severity: critical
  - alert: McdnsSiteLeaseFlapping
    annotations:
      description: >-
        Check the connections between the servers and to the provider. The logs have
        `publishing lease lost`.
      summary: The publishing lease of a zone keeps changing hands
    expr: max by (job, publisher, zone) (changes(mcdns_site_publishing[30m])) > 5
    for: 0m
    labels:
      severity: warning
  - alert: McdnsDnssecNoKeys
    annotations:
      description: "`mcdns dnssec status` names the Secret or file and the cause. Restore it or the access to it; a new key would not match the DS at the parent."
      summary: >-
        A replica has no keys for a signed zone, and answers validating resolvers with
        SERVFAIL
    expr: min by (job, pod, zone) (mcdns_dnssec_keys) == 0
    for: 2m
    labels:
      severity: critical
  - alert: McdnsZoneStoreUnreadable
    annotations:
      description: >-
        /readyz of the pod names the ConfigMap, Secret or file and the cause. What was
        read last stays in use.
      summary: >-
        The stored dynamic records or keys of a zone cannot be read, so updates or
        rollovers fail
    expr: min by (job, pod, zone, document) (mcdns_zone_store_up) == 0
    for: 5m
    labels:
      severity: warning
  - alert: McdnsDynamicUpdatesFailing
    annotations:
      description: >-
        The log line `dynamic update rejected` gives the reason. Check the host and the
        right to write the ConfigMap of the zone.
      summary: Dynamic updates fail with SERVFAIL, so certificates may not be renewed
    expr: >-
      sum by (job, zone)
      (increase(mcdns_dynamic_updates_total{rcode="SERVFAIL"}[30m])) > 3
    for: 0m
    labels:
      severity: warning
  - alert: McdnsDynamicRecordsNearLimit
    annotations:
      description: >-
        Delete unused records, such as old ACME challenges. At the limit, updates that
        add records are refused.
      summary: The dynamic records of a zone use more than 80 % of their size limit
    expr: >-
      max by (job, zone) (mcdns_dynamic_records_bytes /
      mcdns_dynamic_records_limit_bytes) > 0.8
    for: 15m
    labels:
      severity: warning
  - alert: McdnsRolloverAwaitingDs
    annotations:
      description: >-
        Replace the DS at the parent with the one from `mcdns dnssec ds`. If that is
        done, `mcdns dnssec status` says whether the leader can reach the parent.
      summary: A key rollover has waited for the parent zone for three days
    expr: max by (job, zone) (mcdns_dnssec_rollover_phase{phase="AwaitingDs"}) > 0
    for: 3d
    labels:
      severity: warning
  - alert: McdnsSignaturesExpiring
    annotations:
      description: >-
        Sign the file again with a higher serial. Validating resolvers reject expired
        signatures.
      summary: Signatures of a master file expire within three days, or have expired
    expr: >-
      min by (job, zone) (mcdns_dnssec_signature_expiry_timestamp_seconds) - time() <
      3 * 86400
    for: 15m
    labels:
      severity: critical
