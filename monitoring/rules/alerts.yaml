# Alerts of AgentOS. Each cluster is one job whose name begins with "agentos", see docs/metrics.md. The link to the runbook leads to a node that is
# up: every node serves the pages. docs/runbooks.md has them all.
groups:
  # Nodes and their cluster
  - name: agentos-cluster
    rules:
      - alert: AgentOSNodeDown
        expr: up{job=~"agentos.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} doesn't answer Prometheus."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSNodeDown'
      - alert: AgentOSNotScraped
        expr: absent(up{job=~"agentos.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus knows no node of AgentOS, so no other alert can fire."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSNotScraped'
      - alert: AgentOSMemberNotScraped
        expr: max by (job) (agentos_cluster_voters) > count by (job) (up{job=~"agentos.*"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} voters, and Prometheus doesn't scrape all of them."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSMemberNotScraped'
      - alert: AgentOSNoLeader
        # A cluster whose nodes are all down has no metrics of its own.
        expr: sum by (job) (agentos_raft_leader) == 0 or max by (job) (up{job=~"agentos.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing can be written."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSNoLeader'
      - alert: AgentOSQuorumAtRisk
        expr: |-
          max by (job) (agentos_cluster_voters_alive) - floor(max by (job) (agentos_cluster_voters) / 2) <= 1
          and max by (job) (agentos_cluster_voters_alive) < max by (job) (agentos_cluster_voters)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} can't write any more if one more voter is lost."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSQuorumAtRisk'
      - alert: AgentOSSingleVoter
        expr: max by (job) (agentos_cluster_voters) == 1 and max by (job) (agentos_cluster_members) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has one voter: losing its disk loses acknowledged writes."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSSingleVoter'
      - alert: AgentOSMemberLagging
        expr: max by (job, member) (agentos_member_lag_entries) > 2000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is {{ $value }} log entries behind the leader."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSMemberLagging'
      - alert: AgentOSMemberDiverged
        expr: agentos_store_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The data of {{ $labels.instance }} differs from its cluster's, and it has stopped serving."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSMemberDiverged'
      - alert: AgentOSRestarting
        expr: changes(agentos_start_time_seconds[1h]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times within an hour."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSRestarting'
      - alert: AgentOSDuplicateIdentity
        expr: max by (job) (agentos_duplicate_identities) > 0
        labels: {severity: warning}
        annotations:
          summary: "A node of {{ $labels.job }} or of a partner runs twice, probably on a copy of its data directory."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDuplicateIdentity'
      - alert: AgentOSClockOffset
        expr: max by (job, member) (abs(agentos_member_clock_offset_seconds)) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} differs from the leader's by {{ $value | humanizeDuration }}."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSClockOffset'

  # Disks, certificates and backups
  - name: agentos-machine
    rules:
      - alert: AgentOSDiskFull
        expr: agentos_disk_free_bytes < agentos_disk_floor_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts nothing new: {{ $value | humanize1024 }}B of disk are left."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDiskFull'
      - alert: AgentOSDiskFilling
        expr: predict_linear(agentos_disk_free_bytes[6h], 86400) < agentos_disk_floor_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "At the present rate, the disk of {{ $labels.instance }} is full within a day."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDiskFilling'
      - alert: AgentOSCertificateNotRenewed
        expr: |-
          (agentos_certificate_expiration_timestamp_seconds - time())
          / (agentos_certificate_expiration_timestamp_seconds - agentos_certificate_renewal_timestamp_seconds) < 0.75
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} should have renewed its certificate, and will lose its cluster when that ends."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSCertificateNotRenewed'
      - alert: AgentOSCertificateExpiring
        expr: |-
          (
            agentos_certificate_expiration_timestamp_seconds{certificate="api"} - time() < 14 * 86400
            or agentos_certificate_expiration_timestamp_seconds{certificate="ca"} - time() < 180 * 86400
          )
          unless agentos_certificate_expiration_timestamp_seconds - time() > agentos_certificate_lifetime_seconds / 4
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}, and isn't renewed by itself."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSCertificateExpiring'
      - alert: AgentOSBackupConflict
        expr: max by (job, target) (agentos_backup_conflict) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Backups to {{ $labels.target }} are paused, because a copy of the cluster writes there."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSBackupConflict'
      - alert: AgentOSBackupOld
        expr: |-
          time() - max by (job, target) (agentos_backup_last_success_timestamp_seconds)
          > 2 * max by (job, target) (agentos_backup_interval_seconds) + 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last successful backup to {{ $labels.target }} is {{ $value | humanizeDuration }} old."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSBackupOld'
      - alert: AgentOSFileRemovalSuspended
        expr: max by (job) (agentos_file_bucket_removal_suspended) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Another copy of the cluster may use its file bucket, so no objects are removed."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSFileRemovalSuspended'
      - alert: AgentOSRunsNotCopied
        expr: |-
          max by (job) (agentos_postgres_refused_runs) > 0 or max by (job) (agentos_postgres_held_runs) > 0
          or max by (job) (agentos_postgres_runs_missing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The PostgreSQL copy lacks runs that retention keeps, or has already deleted."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSRunsNotCopied'
      - alert: AgentOSLeaderTaskStalled
        expr: max by (job, task) (agentos_leader_task_stalled{task!~"feed_traces|feed_postgres|postgres_records"}) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The leader's task {{ $labels.task }} is stalled."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSLeaderTaskStalled'
      - alert: AgentOSLeaderTaskFailing
        expr: |-
          max by (job, task) (agentos_leader_task_failing_items) > 0
          or max by (job, task) (agentos_leader_task_stalled{task="postgres_records"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The leader's task {{ $labels.task }} keeps failing for some of its work."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSLeaderTaskFailing'

  # Runs, requests and tenants
  - name: agentos-runs
    rules:
      - alert: AgentOSQueueWaiting
        expr: min_over_time(job:agentos_queue_depth:max[15m]) > 0 unless job:agentos_run_wait_duration_seconds:p95_rate15m < 30
        labels: {severity: warning}
        annotations:
          summary: "Runs of {{ $labels.job }} wait long for a worker, or get none."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSQueueWaiting'
      - alert: AgentOSRunsFailing
        expr: job:agentos_runs:failed_ratio_rate15m > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the runs of {{ $labels.job }} fail."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSRunsFailing'
      - alert: AgentOSRequestsFailing
        expr: job:agentos_http_requests:errors_ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSRequestsFailing'
      - alert: AgentOSWritesSlow
        expr: job:agentos_run_create_duration_seconds:p99_rate5m > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Creating a run of {{ $labels.job }} takes up to {{ $value | humanizeDuration }}."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSWritesSlow'
      - alert: AgentOSBudgetExhausted
        expr: max by (job) (agentos_budgets_exhausted) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tenants of {{ $labels.job }} have used up a budget for models."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSBudgetExhausted'
      - alert: AgentOSLimitReached
        expr: job_tenant_quota:agentos_tenant_quota_used_ratio:max{quota!~"max_tokens|max_cost_usd"} >= 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.tenant }} has been at its limit {{ $labels.quota }} for 15 minutes."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSLimitReached'
      - alert: AgentOSTenantCrowding
        expr: |-
          job_tenant:agentos_tenant_active_runs:max{tenant!="other"}
          / on (job) group_left () sum by (job) (job_tenant:agentos_tenant_active_runs:max) > 0.8
          and on (job) min_over_time(job:agentos_queue_depth:max[15m]) > 0
          and on (job) count by (job) (job_tenant:agentos_tenant_active_runs:max > 0) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.tenant }} has {{ $value | humanizePercentage }} of all active runs, while others wait."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSTenantCrowding'

  # Models, peers and receivers
  - name: agentos-outside
    rules:
      - alert: AgentOSModelCircuitOpen
        expr: max by (job, backend) (agentos_model_circuits_open) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The model backend {{ $labels.backend }} is failing; its circuit breaker is open."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSModelCircuitOpen'
      - alert: AgentOSModelErrors
        expr: job_backend:agentos_model_requests:errors_ratio_rate5m > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.backend }} fail."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSModelErrors'
      - alert: AgentOSToolErrors
        expr: sum without (outcome) (job_tenant_tool_outcome:agentos_tenant_tool_calls:increase15m{outcome="failed"} >= 5) / sum without (outcome) (job_tenant_tool_outcome:agentos_tenant_tool_calls:increase15m) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.tool }} of {{ $labels.tenant }} fail."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSToolErrors'
      - alert: AgentOSPeerUnreachable
        expr: max by (job, organization) (agentos_peer_unreachable_listeners) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} federation listeners of {{ $labels.organization }} don't respond to {{ $labels.job }}."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSPeerUnreachable'
      - alert: AgentOSRouteTargetBlocked
        expr: max by (job, tenant, organization) (agentos_route_targets_blocked) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A route of {{ $labels.tenant }} has a target at {{ $labels.organization }} that can't take runs."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSRouteTargetBlocked'
      - alert: AgentOSForwardsLost
        expr: sum by (job, organization) (increase(agentos_forwards_total{outcome=~"lost|disbelieved"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.organization }} stopped responding during runs, or sent impossible events."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSForwardsLost'
      - alert: AgentOSSentRunsFailing
        expr: (sum by (job, organization) (increase(agentos_sent_runs_total{status="failed"}[10m])) >= 3) / sum by (job, organization) (increase(agentos_sent_runs_total{status!="canceled"}[10m])) > 0.25
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the runs that {{ $labels.job }} sends to {{ $labels.organization }} fail."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSSentRunsFailing'
      - alert: AgentOSLedgerDisputed
        expr: max by (job, problem) (agentos_ledger_problems{problem=~"disputed|missing"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Ledgers of {{ $labels.job }} with other organisations have new {{ $labels.problem }} lines."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSLedgerDisputed'
      - alert: AgentOSLedgerStuck
        expr: max by (job, problem) (agentos_ledger_problems{problem=~"rejected|overdue|stopped"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Ledgers of {{ $labels.job }} with other organisations make no progress: {{ $labels.problem }}."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSLedgerStuck'
      - alert: AgentOSDeliveryFailing
        expr: |-
          sum by (job, receiver) (increase(agentos_delivery_failures_total[10m])) > 0
          unless sum by (job, receiver) (increase(agentos_deliveries_total[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Nothing is delivered to {{ $labels.receiver }}: every attempt fails."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDeliveryFailing'
      - alert: AgentOSDeliveryLagging
        expr: max by (job, receiver) (agentos_delivery_oldest_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "What {{ $labels.receiver }} should have received is {{ $value | humanizeDuration }} late."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDeliveryLagging'
      - alert: AgentOSDeliveryDropped
        expr: sum by (job, receiver) (increase(agentos_delivery_dropped_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} deliveries to {{ $labels.receiver }} were given up."
          runbook_url: '{{ with query "agentos_api_info" }}{{ . | first | label "url" }}{{ end }}/runbooks/AgentOSDeliveryDropped'
