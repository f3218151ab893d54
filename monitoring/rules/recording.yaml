# Recording rules of AgentOS: level:metric:operation. The alerts and the dashboards use them. Each cluster is one job, see docs/metrics.md.
groups:
  - name: agentos-recording
    rules:
      # Shares of requests, runs and model calls that failed.
      - record: job:agentos_http_requests:errors_ratio_rate5m
        expr: sum by (job) (rate(agentos_http_requests_total{class="5xx"}[5m])) / sum by (job) (rate(agentos_http_requests_total[5m]))
      - record: job:agentos_runs:failed_ratio_rate15m
        expr: sum by (job) (rate(agentos_runs_total{status="failed"}[15m])) / sum by (job) (rate(agentos_runs_total[15m]))
      - record: job_backend:agentos_model_requests:errors_ratio_rate5m
        expr: sum by (job, backend) (rate(agentos_model_errors_total[5m])) / sum by (job, backend) (rate(agentos_model_requests_total[5m]))

      # Calls of tenants' tools. A tool's series begins with its first failure, which increase() alone would miss.
      - record: job_tenant_tool_outcome:agentos_tenant_tool_calls:increase15m
        expr: sum by (job, tenant, tool, outcome) ((agentos_tenant_tool_calls_total unless last_over_time(agentos_tenant_tool_calls_total[1h] offset 15m)) or increase(agentos_tenant_tool_calls_total[15m]))

      # How long 95 of 100 runs wait for a worker and take, and 99 of 100 requests that create one: those wait for more than half of the voters' disks.
      - record: job:agentos_run_wait_duration_seconds:p95_rate15m
        expr: histogram_quantile(0.95, sum by (job, le) (rate(agentos_run_wait_duration_seconds_bucket[15m])))
      - record: job:agentos_run_duration_seconds:p95_rate15m
        expr: histogram_quantile(0.95, sum by (job, le) (rate(agentos_run_duration_seconds_bucket[15m])))
      - record: job:agentos_run_create_duration_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(agentos_http_request_duration_seconds_bucket{route="/v1/agents/{agent_id}/runs"}[5m])))

      # What every node says of the whole cluster, once.
      - record: job:agentos_queue_depth:max
        expr: max by (job) (agentos_queue_depth)
      - record: job_tenant:agentos_tenant_active_runs:max
        expr: max by (job, tenant) (agentos_tenant_active_runs)
      - record: job_tenant:agentos_tenant_waiting_runs:max
        expr: max by (job, tenant) (agentos_tenant_waiting_runs)
      - record: job_tenant_quota:agentos_tenant_quota_used_ratio:max
        expr: max by (job, tenant, quota) (agentos_tenant_quota_used_ratio)
