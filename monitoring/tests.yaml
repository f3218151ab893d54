# Tests of the rules. Each alert stays quiet at first, and fires later: promtool test rules monitoring/tests.yaml
rule_files: [rules/alerts.yaml, rules/recording.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="agentos", instance="a"}', values: '1x10 0x10'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSNodeDown", alertstate="firing"})', exp_samples: []}
      - {eval_time: 14m, expr: 'count(ALERTS{alertname="AgentOSNodeDown", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'up{job="agentos", instance="a"}', values: '1x10 stale'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSNotScraped", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSNotScraped", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_cluster_voters{job="agentos", instance="a"}', values: '3x60'}
      - {series: 'up{job="agentos", instance="a"}', values: '1x60'}
      - {series: 'up{job="agentos", instance="b"}', values: '1x60'}
      - {series: 'up{job="agentos", instance="c"}', values: '1x10 stale'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSMemberNotScraped", alertstate="firing"})', exp_samples: []}
      - {eval_time: 35m, expr: 'count(ALERTS{alertname="AgentOSMemberNotScraped", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_raft_leader{job="agentos", instance="a"}', values: '1x10 0x10'}
      - {series: 'agentos_raft_leader{job="agentos", instance="b"}', values: '0x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSNoLeader", alertstate="firing"})', exp_samples: []}
      - {eval_time: 13m, expr: 'count(ALERTS{alertname="AgentOSNoLeader", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  # A single node is down, and so is all of one cluster. The other cluster has lost only one node.
  - interval: 1m
    input_series:
      - {series: 'up{job="agentos-single", instance="a"}', values: '1x10 0x10'}
      - {series: 'agentos_raft_leader{job="agentos-single", instance="a"}', values: '1x10 stale'}
      - {series: 'up{job="agentos-eu", instance="b"}', values: '1x10 0x10'}
      - {series: 'up{job="agentos-eu", instance="c"}', values: '1x10 0x10'}
      - {series: 'up{job="agentos-eu", instance="d"}', values: '1x10 0x10'}
      - {series: 'agentos_raft_leader{job="agentos-eu", instance="b"}', values: '1x10 stale'}
      - {series: 'up{job="agentos-us", instance="e"}', values: '1x20'}
      - {series: 'up{job="agentos-us", instance="f"}', values: '1x20'}
      - {series: 'up{job="agentos-us", instance="g"}', values: '1x10 0x10'}
      - {series: 'agentos_raft_leader{job="agentos-us", instance="e"}', values: '1x20'}
      - {series: 'up{job="database", instance="h"}', values: '0x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSNoLeader", alertstate="firing"})', exp_samples: []}
      - eval_time: 13m
        expr: 'count by (job) (ALERTS{alertname="AgentOSNoLeader", alertstate="firing", severity="critical"})'
        exp_samples: [{labels: '{job="agentos-single"}', value: 1}, {labels: '{job="agentos-eu"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'agentos_cluster_voters{job="agentos", instance="a"}', values: '3x20'}
      - {series: 'agentos_cluster_voters_alive{job="agentos", instance="a"}', values: '3x10 2x10'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSQuorumAtRisk", alertstate="firing"})', exp_samples: []}
      - {eval_time: 13m, expr: 'count(ALERTS{alertname="AgentOSQuorumAtRisk", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_cluster_voters{job="agentos", instance="a"}', values: '1x20'}
      - {series: 'agentos_cluster_members{job="agentos", instance="a"}', values: '1x10 2x10'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSSingleVoter", alertstate="firing"})', exp_samples: []}
      - {eval_time: 13m, expr: 'count(ALERTS{alertname="AgentOSSingleVoter", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_member_lag_entries{job="agentos", instance="a", member="b"}', values: '0x10 5000x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSMemberLagging", alertstate="firing"})', exp_samples: []}
      - {eval_time: 25m, expr: 'count(ALERTS{alertname="AgentOSMemberLagging", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_store_diverged{job="agentos", instance="a"}', values: '0x10 1x10'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSMemberDiverged", alertstate="firing"})', exp_samples: []}
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="AgentOSMemberDiverged", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_start_time_seconds{job="agentos", instance="a"}', values: '0x4 300x4 600x4 900x10'}
    promql_expr_test:
      - {eval_time: 8m, expr: 'count(ALERTS{alertname="AgentOSRestarting", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSRestarting", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_duplicate_identities{job="agentos", instance="a"}', values: '0x10 1x10'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSDuplicateIdentity", alertstate="firing"})', exp_samples: []}
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="AgentOSDuplicateIdentity", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_member_clock_offset_seconds{job="agentos", instance="a", member="b"}', values: '0x10 -2x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSClockOffset", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSClockOffset", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_disk_free_bytes{job="agentos", instance="a"}', values: '1000x10 10x10'}
      - {series: 'agentos_disk_floor_bytes{job="agentos", instance="a"}', values: '100x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSDiskFull", alertstate="firing"})', exp_samples: []}
      - {eval_time: 13m, expr: 'count(ALERTS{alertname="AgentOSDiskFull", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_disk_free_bytes{job="agentos", instance="a"}', values: '1000000x100 1000000-1000x200'}
      - {series: 'agentos_disk_floor_bytes{job="agentos", instance="a"}', values: '100x300'}
    promql_expr_test:
      - {eval_time: 100m, expr: 'count(ALERTS{alertname="AgentOSDiskFilling", alertstate="firing"})', exp_samples: []}
      - {eval_time: 300m, expr: 'count(ALERTS{alertname="AgentOSDiskFilling", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_certificate_expiration_timestamp_seconds{job="agentos", instance="a", certificate="node"}', values: '10000x120'}
      - {series: 'agentos_certificate_renewal_timestamp_seconds{job="agentos", instance="a", certificate="node"}', values: '4000x120'}
    promql_expr_test:
      - {eval_time: 80m, expr: 'count(ALERTS{alertname="AgentOSCertificateNotRenewed", alertstate="firing"})', exp_samples: []}
      - {eval_time: 110m, expr: 'count(ALERTS{alertname="AgentOSCertificateNotRenewed", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_certificate_expiration_timestamp_seconds{job="agentos", instance="a", certificate="api"}', values: '1213200x90'}
    promql_expr_test:
      - {eval_time: 50m, expr: 'count(ALERTS{alertname="AgentOSCertificateExpiring", alertstate="firing"})', exp_samples: []}
      - {eval_time: 80m, expr: 'count(ALERTS{alertname="AgentOSCertificateExpiring", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m # a certificate of 72 hours, which has 18 hours left after the first hour, and is then renewed
    input_series:
      - {series: 'agentos_certificate_expiration_timestamp_seconds{job="agentos", instance="a", certificate="api"}', values: '68400x90 264600x30'}
      - {series: 'agentos_certificate_lifetime_seconds{job="agentos", instance="a", certificate="api"}', values: '259200x120'}
    promql_expr_test:
      - {eval_time: 50m, expr: 'count(ALERTS{alertname="AgentOSCertificateExpiring", alertstate="firing"})', exp_samples: []}
      - {eval_time: 80m, expr: 'count(ALERTS{alertname="AgentOSCertificateExpiring", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 100m, expr: 'count(ALERTS{alertname="AgentOSCertificateExpiring", alertstate="firing"})', exp_samples: []}
  - interval: 1m
    input_series:
      - {series: 'agentos_backup_last_success_timestamp_seconds{job="agentos", instance="a", target="nightly"}', values: '0x200'}
      - {series: 'agentos_backup_interval_seconds{job="agentos", instance="a", target="nightly"}', values: '3600x200'}
      - {series: 'agentos_backup_conflict{job="agentos", instance="a", target="nightly"}', values: '0x10 1x30'}
    promql_expr_test:
      - {eval_time: 9m, expr: 'count(ALERTS{alertname="AgentOSBackupConflict", alertstate="firing"})', exp_samples: []}
      - {eval_time: 15m, expr: 'count(ALERTS{alertname="AgentOSBackupConflict", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 170m, expr: 'count(ALERTS{alertname="AgentOSBackupOld", alertstate="firing"})', exp_samples: []}
      - {eval_time: 190m, expr: 'count(ALERTS{alertname="AgentOSBackupOld", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_file_bucket_removal_suspended{job="agentos", instance="a"}', values: '0x10 1x30'}
    promql_expr_test:
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="AgentOSFileRemovalSuspended", alertstate="firing"})', exp_samples: []}
      - {eval_time: 15m, expr: 'count(ALERTS{alertname="AgentOSFileRemovalSuspended", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_postgres_refused_runs{job="agentos", instance="a"}', values: '0x10 1x30'}
      - {series: 'agentos_postgres_held_runs{job="other", instance="b"}', values: '0x10 7x30'}
      - {series: 'agentos_postgres_runs_missing{job="third", instance="c"}', values: '0x10 1x30'}
    promql_expr_test:
      - {eval_time: 15m, expr: 'count(ALERTS{alertname="AgentOSRunsNotCopied", alertstate="firing"})', exp_samples: []}
      - {eval_time: 25m, expr: 'count(ALERTS{alertname="AgentOSRunsNotCopied", alertstate="firing"})', exp_samples: [{labels: '{}', value: 3}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_leader_task_stalled{job="agentos", instance="a", task="run_deadlines"}', values: '0x10 1x30'}
      - {series: 'agentos_leader_task_stalled{job="agentos", instance="a", task="feed_traces"}', values: '1x40'}
      - {series: 'agentos_leader_task_stalled{job="agentos", instance="a", task="postgres_records"}', values: '0x10 1x30'}
      - {series: 'agentos_leader_task_failing_items{job="agentos", instance="a", task="run_leases"}', values: '0x10 2x30'}
    promql_expr_test:
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="AgentOSLeaderTaskStalled", alertstate="firing"})', exp_samples: []}
      - {eval_time: 15m, expr: 'count(ALERTS{alertname="AgentOSLeaderTaskStalled", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSLeaderTaskFailing", alertstate="firing"})', exp_samples: []}
      - {eval_time: 30m, expr: 'count(ALERTS{alertname="AgentOSLeaderTaskFailing", alertstate="firing"})', exp_samples: [{labels: '{}', value: 2}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_queue_depth{job="agentos", instance="a"}', values: '3x60'}
      - {series: 'agentos_run_wait_duration_seconds_bucket{job="agentos", instance="a", le="10"}', values: '0+10x20 200x40'}
      - {series: 'agentos_run_wait_duration_seconds_bucket{job="agentos", instance="a", le="60"}', values: '0+10x60'}
      - {series: 'agentos_run_wait_duration_seconds_bucket{job="agentos", instance="a", le="+Inf"}', values: '0+10x60'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSQueueWaiting", alertstate="firing"})', exp_samples: []}
      - {eval_time: 45m, expr: 'count(ALERTS{alertname="AgentOSQueueWaiting", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_runs_total{job="agentos", instance="a", status="completed"}', values: '0+10x60'}
      - {series: 'agentos_runs_total{job="agentos", instance="a", status="failed"}', values: '0x20 0+10x40'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSRunsFailing", alertstate="firing"})', exp_samples: []}
      - {eval_time: 55m, expr: 'count(ALERTS{alertname="AgentOSRunsFailing", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_http_requests_total{job="agentos", instance="a", class="2xx"}', values: '0+100x60'}
      - {series: 'agentos_http_requests_total{job="agentos", instance="a", class="5xx"}', values: '0x20 0+100x40'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSRequestsFailing", alertstate="firing"})', exp_samples: []}
      - {eval_time: 40m, expr: 'count(ALERTS{alertname="AgentOSRequestsFailing", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_http_request_duration_seconds_bucket{job="agentos", route="/v1/agents/{agent_id}/runs", le="1"}', values: '0+10x20 200x40'}
      - {series: 'agentos_http_request_duration_seconds_bucket{job="agentos", route="/v1/agents/{agent_id}/runs", le="2.5"}', values: '0+10x60'}
      - {series: 'agentos_http_request_duration_seconds_bucket{job="agentos", route="/v1/agents/{agent_id}/runs", le="+Inf"}', values: '0+10x60'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSWritesSlow", alertstate="firing"})', exp_samples: []}
      - {eval_time: 45m, expr: 'count(ALERTS{alertname="AgentOSWritesSlow", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_budgets_exhausted{job="agentos", instance="a"}', values: '0x10 1x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSBudgetExhausted", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSBudgetExhausted", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_tenant_quota_used_ratio{job="agentos", instance="a", tenant="tnt_a", quota="max_concurrent_runs"}', values: '0.5x10 1x40'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSLimitReached", alertstate="firing"})', exp_samples: []}
      - {eval_time: 35m, expr: 'count(ALERTS{alertname="AgentOSLimitReached", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_tenant_active_runs{job="agentos", instance="a", tenant="tnt_a"}', values: '1x10 90x50'}
      - {series: 'agentos_tenant_active_runs{job="agentos", instance="a", tenant="tnt_b"}', values: '1x60'}
      - {series: 'agentos_queue_depth{job="agentos", instance="a"}', values: '5x60'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSTenantCrowding", alertstate="firing"})', exp_samples: []}
      - {eval_time: 35m, expr: 'count(ALERTS{alertname="AgentOSTenantCrowding", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_model_circuits_open{job="agentos", instance="a", backend="openai"}', values: '0x10 1x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSModelCircuitOpen", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSModelCircuitOpen", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_model_requests_total{job="agentos", instance="a", backend="openai"}', values: '0+10x60'}
      - {series: 'agentos_model_errors_total{job="agentos", instance="a", backend="openai"}', values: '0x20 0+5x40'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSModelErrors", alertstate="firing"})', exp_samples: []}
      - {eval_time: 45m, expr: 'count(ALERTS{alertname="AgentOSModelErrors", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_tenant_tool_calls_total{job="agentos", instance="a", tenant="tnt_a", tool="tool.busy", outcome="ok"}', values: '0+20x70'}
      - {series: 'agentos_tenant_tool_calls_total{job="agentos", instance="a", tenant="tnt_a", tool="tool.busy", outcome="failed"}', values: '0+1x70'}
      - {series: 'agentos_tenant_tool_calls_total{job="agentos", instance="a", tenant="tnt_a", tool="tool.burst", outcome="failed"}', values: '_x20 25x50'}
      - {series: 'agentos_tenant_tool_calls_total{job="agentos", instance="a", tenant="tnt_a", tool="tool.dead", outcome="failed"}', values: '1x45 2+1x25'}
    promql_expr_test:
      - {eval_time: 19m, expr: 'count by (tool) (ALERTS{alertname="AgentOSToolErrors", alertstate="firing"})', exp_samples: []}
      - {eval_time: 30m, expr: 'count by (tool) (ALERTS{alertname="AgentOSToolErrors", alertstate="firing"})', exp_samples: [{labels: '{tool="tool.burst"}', value: 1}]}
      - {eval_time: 44m, expr: 'count by (tool) (ALERTS{alertname="AgentOSToolErrors", alertstate="firing"})', exp_samples: []}
      - {eval_time: 65m, expr: 'count by (tool) (ALERTS{alertname="AgentOSToolErrors", alertstate="firing"})', exp_samples: [{labels: '{tool="tool.dead"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_peer_unreachable_listeners{job="agentos", instance="a", organization="globex"}', values: '0x10 1x40'}
      - {series: 'agentos_peer_unreachable_listeners{job="agentos", instance="a", organization="initech"}', values: '0x50'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSPeerUnreachable", alertstate="firing"})', exp_samples: []}
      - {eval_time: 35m, expr: 'count by (organization) (ALERTS{alertname="AgentOSPeerUnreachable", alertstate="firing"})', exp_samples: [{labels: '{organization="globex"}', value: 1}]}
  # globex is down, and returns with a higher price. initech only restarts.
  - interval: 1m
    input_series:
      - {series: 'agentos_route_targets_blocked{job="agentos", instance="a", tenant="tnt_a", organization="globex", reason="unreachable"}', values: '_x10 1x5 stale'}
      - {series: 'agentos_route_targets_blocked{job="agentos", instance="a", tenant="tnt_a", organization="globex", reason="price_changed"}', values: '_x16 1x14 stale'}
      - {series: 'agentos_route_targets_blocked{job="agentos", instance="a", tenant="tnt_a", organization="initech", reason="not_ready"}', values: '_x15 1x3 stale'}
    promql_expr_test:
      - {eval_time: 19m, expr: 'count(ALERTS{alertname="AgentOSRouteTargetBlocked", alertstate="firing"})', exp_samples: []}
      - {eval_time: 22m, expr: 'count by (tenant, organization) (ALERTS{alertname="AgentOSRouteTargetBlocked", alertstate="firing"})', exp_samples: [{labels: '{tenant="tnt_a", organization="globex"}', value: 1}]}
      - {eval_time: 33m, expr: 'count(ALERTS{alertname="AgentOSRouteTargetBlocked", alertstate="firing"})', exp_samples: []}
  # globex breaks after 20 minutes and then gets only trials. initech fails one run in 61, and hooli one in all.
  - interval: 1m
    input_series:
      - {series: 'agentos_sent_runs_total{job="agentos", instance="a", organization="globex", status="completed"}', values: '0+60x20 1200x40'}
      - {series: 'agentos_sent_runs_total{job="agentos", instance="a", organization="globex", status="failed"}', values: '0x20 3+3x40'}
      - {series: 'agentos_sent_runs_total{job="agentos", instance="a", organization="initech", status="completed"}', values: '0+60x60'}
      - {series: 'agentos_sent_runs_total{job="agentos", instance="a", organization="initech", status="failed"}', values: '0+1x60'}
      - {series: 'agentos_sent_runs_total{job="agentos", instance="a", organization="hooli", status="failed"}', values: '0x28 1x30'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count by (organization) (ALERTS{alertname="AgentOSSentRunsFailing", alertstate="firing"})', exp_samples: []}
      - {eval_time: 33m, expr: 'count by (organization) (ALERTS{alertname="AgentOSSentRunsFailing", alertstate="firing"})', exp_samples: [{labels: '{organization="globex"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_forwards_total{job="agentos", instance="a", organization="globex", outcome="lost"}', values: '0x20 1x20'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSForwardsLost", alertstate="firing"})', exp_samples: []}
      - {eval_time: 25m, expr: 'count(ALERTS{alertname="AgentOSForwardsLost", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_ledger_problems{job="agentos", instance="a", problem="disputed"}', values: '0x20 1x20'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSLedgerDisputed", alertstate="firing"})', exp_samples: []}
      - {eval_time: 22m, expr: 'count(ALERTS{alertname="AgentOSLedgerDisputed", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_ledger_problems{job="agentos", instance="a", problem="stopped"}', values: '0x20 1x20'}
    promql_expr_test:
      - {eval_time: 24m, expr: 'count(ALERTS{alertname="AgentOSLedgerStuck", alertstate="firing"})', exp_samples: []}
      - {eval_time: 30m, expr: 'count(ALERTS{alertname="AgentOSLedgerStuck", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_delivery_failures_total{job="agentos", instance="a", receiver="webhooks"}', values: '0+1x60'}
      - {series: 'agentos_deliveries_total{job="agentos", instance="a", receiver="webhooks"}', values: '0+1x20 20x40'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSDeliveryFailing", alertstate="firing"})', exp_samples: []}
      - {eval_time: 50m, expr: 'count(ALERTS{alertname="AgentOSDeliveryFailing", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_delivery_oldest_seconds{job="agentos", instance="a", receiver="webhooks"}', values: '0x10 900x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="AgentOSDeliveryLagging", alertstate="firing"})', exp_samples: []}
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSDeliveryLagging", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'agentos_delivery_dropped_total{job="agentos", instance="a", receiver="webhooks"}', values: '0x20 1x20'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'count(ALERTS{alertname="AgentOSDeliveryDropped", alertstate="firing"})', exp_samples: []}
      - {eval_time: 25m, expr: 'count(ALERTS{alertname="AgentOSDeliveryDropped", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
