openapi: 3.0.3
info:
  title: AgentOS v1.02, Stack A
  version: "1.02"
  description: >-
    Agents, runs, their events, tools and memory; whether a node serves; and, under the tag `admin`, tenants, keys, quotas,
    audit and the cluster. Unknown fields and query parameters are refused, except by MCP, A2A and triggers; null counts as absent unless it is said otherwise. Beside
    its noun any body may carry `auth` and `tenant_id`, which must agree with the credential (403), and `correlation_id` and
    `traceparent`, which count where the header is absent. A body holds at most 1 MiB, is nested at most 64 deep, and names
    nothing twice in one object. GET also answers HEAD. Every path also stands below `/stack-b`.
servers:
  - url: /
    description: A node's API. In `prod` the operations under the tag `admin` are at the admin listener only.
tags:
  - name: runs
    description: Work given to agents.
  - name: events
    description: What happens in a run, in order, as a stream.
  - name: agents
    description: Instructions, a model and the tools it may use, under one name.
  - name: tools
    description: What agents can do beside talking.
  - name: files
    description: Images, documents and texts that messages refer to.
  - name: webhooks
    description: Addresses that are told when runs end or wait.
  - name: schedules
    description: Runs that are made at certain times.
  - name: memory
    description: What is remembered between runs, by namespace and key.
  - name: health
    description: Whether a node serves.
  - name: admin
    description: Tenants, keys, quotas, audit, cluster, backends, prices and backup.
  - name: documents
    description: These documents themselves, and a page to read them.
  - name: a2a
    description: Agents that clients of the Agent2Agent protocol can use.
  - name: mcp
    description: Agents as tools for clients of the Model Context Protocol.
  - name: reserved
    description: Paths that are kept for what is still to come.
paths:
  # Runs.
  /v1/agents/{agent_id}/runs:
    post:
      operationId: runsCreate
      tags: [runs]
      summary: Give an agent work
      description: >-
        A run is queued at once, or refused; what it leads to is in its events. With `run_options.dry_run` nothing is run: the
        answer says what would come of it. An agent that only others host is reached over a route; when the peer is away the
        run waits until its deadline. The idempotency key, of the header or the body, lives as long as its run, at least 24 h;
        in both they must be the same.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "#/components/parameters/AgentId"
        - name: retry_of
          in: query
          description: An ended run of this agent whose work the new run does again. That run gets `retried_by`.
          schema: {$ref: "../common.yaml#/components/schemas/Id"}
        - $ref: "#/components/parameters/ConfirmRepeat"
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/Prefer"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RunCreate"}
            examples:
              text: {externalValue: examples/runs-create.request.json}
      responses:
        "201":
          description: The run, queued, or as it is after the wait that `Prefer` asked for.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                run: {externalValue: examples/runs-create.response.json}
        "200":
          description: The run that this idempotency key made before, as it is now; or, with `dry_run`, what would happen.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/RunAnswer"
                  - $ref: "#/components/schemas/DryRunAnswer"
              examples:
                run: {externalValue: examples/runs-create.response.json}
                dry_run: {externalValue: examples/runs-create-dry-run.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs:
    get:
      operationId: runsList
      tags: [runs]
      summary: List the tenant's runs, newest first
      description: A page may hold fewer than `limit` runs although there are more; `next_cursor` says so.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - name: agent_id
          in: query
          description: Only runs of this agent.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: status
          in: query
          description: "Only runs that stand so. `waiting`: the running ones that wait for something before they go on."
          schema: {type: string, enum: [queued, running, completed, failed, canceled, waiting]}
        - name: conversation_id
          in: query
          description: Only runs of this conversation.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: user_id
          in: query
          description: >-
            Only runs whose `context.user_id` is this. A buyer's users need `forwarded_from` or `partner` too, or the form
            `USER@TRUST_DOMAIN/TENANT`.
          schema: {type: string, maxLength: 256}
        - name: label
          in: query
          description: "`key:value`, any number of times: only runs that have all of these labels."
          explode: true
          schema:
            type: array
            maxItems: 32
            items: {type: string, pattern: "^[^:]{1,128}:.{0,256}$"}
        - name: forwarded_from
          in: query
          description: Only runs that this organisation has forwarded here. A page may be empty and still have a cursor.
          schema: {type: string}
        - name: search
          in: query
          description: >-
            Only runs that contain each of these words, or phrases in quotation marks, in their ids, partner, labels, input, output or error. A page examines at most
            2,000 runs, so it may be empty and still have a cursor.
          schema: {type: string, maxLength: 256}
        - name: partner
          in: query
          description: Only runs of this buyer, and those forwarded to this organisation. Pages are as with `search`.
          schema: {type: string}
        - name: principal_id
          in: query
          description: Only runs that this principal has created, and the runs below them. A page may be empty and still have a cursor.
          schema: {type: string}
        - name: failed_calls
          in: query
          description: Only runs with a tool call that has failed, timed out or been denied. A page may be empty and still have a cursor.
          schema: {type: boolean}
        - name: parent_run_id
          in: query
          description: Only runs that calls of this run created.
          schema: {$ref: "../common.yaml#/components/schemas/Id"}
        - name: from
          in: query
          description: Only runs that were created then or later.
          schema: {type: string, format: date-time}
        - name: to
          in: query
          description: Only runs that were created before.
          schema: {type: string, format: date-time}
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of runs, each without its `input`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunList"}
              examples:
                runs: {externalValue: examples/runs-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/run-stats:
    get:
      operationId: runStatsGet
      tags: [runs]
      summary: Count the tenant's runs by status, and measure their latency
      description: Replays, candidates and the runs of `agentos validate` are left out of the newest 200 runs of each status.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - name: from
          in: query
          description: Ended runs count if they were created then or later. The default is 24 hours ago.
          schema: {type: string, format: date-time}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The statistics.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunStatsAnswer"}
              examples:
                stats: {externalValue: examples/run-stats-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/route-stats:
    get:
      operationId: routeStatsGet
      tags: [runs]
      summary: Report the state of each target of the tenant's routes, and the results of its runs
      description: The figures cover each route's newest 200 runs. Cost, and targets without runs, need the scope `tenants:admin`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - name: route_id
          in: query
          description: Only this route.
          schema: {type: string}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The statistics.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RouteStatsAnswer"}
              examples:
                stats: {externalValue: examples/route-stats-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/run-trends:
    get:
      operationId: runTrendsGet
      tags: [runs]
      summary: Report the tenant's runs, latency, cost and revenue over time
      description: Tests are not counted. Cost and revenue need the scope `tenants:admin`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - name: days
          in: query
          description: The number of UTC days up to today. One day is reported by hour.
          schema: {type: integer, minimum: 1, maximum: 31, default: 7}
        - name: agent_id
          in: query
          description: Only this agent.
          schema: {type: string}
        - name: buyer
          in: query
          description: Only this organisation, or `prg_local/TENANT` for a tenant of this cluster.
          schema: {type: string}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The report.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TrendsAnswer"}
              examples:
                report: {externalValue: examples/run-trends-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/cluster-activity:
    get:
      operationId: clusterActivityGet
      tags: [runs]
      summary: Report the totals of all tenants, and each node's load
      description: It names no tenant, agent or buyer.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - name: days
          in: query
          description: The number of UTC days up to today. One day is reported by hour.
          schema: {type: integer, minimum: 1, maximum: 31, default: 7}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The report.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterActivityAnswer"}
              examples:
                report: {externalValue: examples/cluster-activity-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}:
    get:
      operationId: runsGet
      tags: [runs]
      summary: Tell how a run stands
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "#/components/parameters/RunId"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The run.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                run: {externalValue: examples/runs-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}:cancel:
    post:
      operationId: runsCancel
      tags: [runs]
      summary: Ask a run to end
      description: >-
        A queued run is canceled at once; a running one ends as soon as its worker hears of it, and until then the answer is
        the same. A run that has ended is 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:cancel
      parameters:
        - $ref: "#/components/parameters/RunId"
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The run, with `cancel_requested_at`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                run: {externalValue: examples/runs-cancel.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}:resume:
    parameters:
      - $ref: "#/components/parameters/RunId"
    post:
      operationId: runsResume
      tags: [runs]
      summary: Continue a failed or canceled run
      description: The new run continues after the last completed step of that run. It also needs `runs:read`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "#/components/parameters/ConfirmRepeat"
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/Prefer"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RunResume"}
            examples:
              one: {externalValue: examples/runs-resume.request.json}
      responses:
        "201":
          description: The run, queued, or as it is after the wait that `Prefer` asked for.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/runs-resume.response.json}
        "200":
          description: The run that this idempotency key made before, as it is now.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/runs-resume.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}:replay:
    parameters:
      - $ref: "#/components/parameters/RunId"
    post:
      operationId: runsReplay
      tags: [runs]
      summary: Repeat an ended run without calling a tool
      description: Models are called, and the results of tools come from the journal of that run. It also needs `runs:read`, and `agents:write` for a candidate.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/Prefer"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RunReplay"}
            examples:
              one: {externalValue: examples/runs-replay.request.json}
      responses:
        "201":
          description: The run, queued, or as it is after the wait that `Prefer` asked for.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/runs-replay.response.json}
        "200":
          description: The run that this idempotency key made before, as it is now.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/runs-replay.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}/context:
    get:
      operationId: runsContext
      tags: [runs]
      summary: The messages that a run's model gets
      description: >-
        Those of the conversation before the run, then its own, without the agent's instructions. Of a run that goes on, those so far.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "#/components/parameters/RunId"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The messages.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunContextAnswer"}
              examples:
                context: {externalValue: examples/runs-context.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/run-deletions:
    post:
      operationId: runDeletionsCreate
      tags: [runs]
      summary: Delete a run or a user's data, also at the peers that were sent it
      description: >-
        Without `confirm`, nothing changes: the response shows what would be deleted, or how far an earlier request has come.
        With `buyer`, it decides about that buyer's waiting requests. It requires store version 23.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/DeletionRequest"}
            examples:
              one: {externalValue: examples/run-deletions-create.request.json}
      responses:
        "200":
          description: The requests that the order is about.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DeletionResult"}
              examples:
                one: {externalValue: examples/run-deletions-create.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    get:
      operationId: runDeletionsList
      tags: [runs]
      summary: List the deletion requests that have not ended
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of requests, without `remaining`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunDeletionList"}
              examples:
                one: {externalValue: examples/run-deletions-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/conversations/{conversation_id}:
    delete:
      operationId: conversationsDelete
      tags: [runs]
      summary: Forget a conversation
      description: >-
        The next run with this conversation id begins a new one. The runs of the former stay. While one of them is unfinished, 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - name: conversation_id
          in: path
          required: true
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "204":
          description: It is forgotten.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/calls:
    get:
      operationId: callsList
      tags: [runs]
      summary: List the tool calls that wait for an outcome from outside
      description: Oldest first. A call is here until it has its outcome, or its run has ended.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - name: needs
          in: query
          description: Only calls that need this.
          schema: {$ref: "#/components/schemas/CallNeeds"}
        - name: run_id
          in: query
          description: Only calls of this run.
          schema: {$ref: "../common.yaml#/components/schemas/Id"}
        - name: agent_id
          in: query
          description: Only calls of this agent's runs.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of calls.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CallList"}
              examples:
                calls: {externalValue: examples/calls-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}/calls/{tool_call_id}:resolve:
    post:
      operationId: callsResolve
      tags: [runs]
      summary: Give a tool call its outcome
      description: >-
        Approves or denies a call, answers a question, or gives the result of a tool worker. The same body again gets the same answer; another one, or one for a run that has
        ended, is 409. Without `calls:approve` an approval is 403. A call keeps its id if it asks again, so only an `Idempotency-Key` keeps a repeated
        answer from answering the next question.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "#/components/parameters/RunId"
        - name: tool_call_id
          in: path
          required: true
          schema: {$ref: "../common.yaml#/components/schemas/Id"}
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CallResolve"}
            examples:
              deny: {externalValue: examples/calls-resolve.request.json}
      responses:
        "200":
          description: The call, with its outcome.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CallAnswer"}
              examples:
                call: {externalValue: examples/calls-resolve.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/runs/{run_id}/receipt:
    get:
      operationId: runsReceipt
      tags: [runs]
      summary: Give the signed receipt of a run that was forwarded
      description: >-
        Only a run that another organisation sent or executed has one, a few seconds after its end. It stays after the run has been
        deleted. A 404 says in `details.reason` why there is none.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "#/components/parameters/RunId"
        - name: content
          in: query
          description: Adds the salt, input and output, while the run is kept.
          schema: {type: boolean, default: false}
        - name: role
          in: query
          description: Chooses the hop of a run that was received and sent on. Without it, the hop that this cluster is the origin of.
          schema: {type: string, enum: [origin, executor]}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The receipt, and who has signed it.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ReceiptAnswer"}
              examples:
                receipt: {externalValue: examples/runs-receipt.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Events.
  /v1/runs/{run_id}/events:
    get:
      operationId: runsEvents
      tags: [events]
      summary: Follow a run's events
      description: >-
        Everything after the given sequence is sent, then what happens from now on; the stream ends after the final event.
        Events come at least once: order them by `sequence`, and drop those whose `event_id` is known. The larger of the query
        and `Last-Event-ID` counts. A stream that breaks off without a final event is taken up by asking again.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "#/components/parameters/RunId"
        - name: after_sequence
          in: query
          description: Begin after this event; beyond what a live run has so far, the stream waits.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
        - name: from_sequence
          in: query
          description: Another name of `after_sequence`.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
        - name: lastEventId
          in: query
          description: The header `Last-Event-ID` for clients that can't set headers; polyfills of `EventSource` send it.
          schema: {type: integer, format: int64, minimum: 0}
        - name: Last-Event-ID
          in: header
          description: What a browser sends when it comes back.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: >-
            The stream. The stream: first `retry: 1000`. Then frames `id: <sequence>`, `event: agentos.event`, `data: <the envelope on
            one line>`, each with an empty line after it. Pieces of a model's answer on its way are such frames without `id:`, of type
            `agentos.model.delta`; they are best effort, add up to a beginning of their call's text, and are never replayed once the
            call has ended. Where events are no longer kept, a frame `event:
            agentos.gap` without `id:` says which. A comment keeps a quiet stream open every 3 s.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            text/event-stream:
              schema: {$ref: "#/components/schemas/EventFrame"}
              x-agentos-event: EventFrame
              examples:
                stream: {externalValue: examples/runs-events.response.sse}
        "204":
          description: The run has ended, and the reader has its final event.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Agents.
  /v1/agents:
    get:
      operationId: agentsList
      tags: [agents]
      summary: List the agents that runs can be given to, by id
      description: Agents that others host, and a route leads to, are among them, with `hosted_by`; here they can only be read.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of agents.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentList"}
              examples:
                agents: {externalValue: examples/agents-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/agents/{agent_id}:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentsGet
      tags: [agents]
      summary: Tell of one agent
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The agent.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ListedAgentAnswer"}
              examples:
                agent: {externalValue: examples/agents-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: agentsPut
      tags: [agents]
      summary: Make an agent, or replace it
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AgentPut"}
            examples:
              agent: {externalValue: examples/agents-put.request.json}
      responses:
        "200":
          description: The agent, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentAnswer"}
              examples:
                agent: {externalValue: examples/agents-put.response.json}
        "201":
          description: The agent, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentAnswer"}
              examples:
                agent: {externalValue: examples/agents-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: agentsDelete
      tags: [agents]
      summary: Remove an agent
      description: Its runs stay; those that still wait will fail.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/agents/{agent_id}:plan:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    post:
      operationId: agentsPlan
      tags: [agents]
      summary: Show what a put of an agent would change
      description: Validates like the put. It stores nothing and contacts no server.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AgentPut"}
            examples:
              one: {externalValue: examples/agents-plan.request.json}
      responses:
        "200":
          description: The plan.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/PlanAnswer"}
              examples:
                one: {externalValue: examples/agents-plan.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/agents/{agent_id}/revisions:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentsRevisions
      tags: [agents]
      summary: List what an agent is and was, the newest first
      description: The last 50 definitions that differ are kept, until the agent is deleted.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of revisions.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RevisionList"}
              examples:
                revisions: {externalValue: examples/agents-revisions.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/agents/{agent_id}:revert:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    post:
      operationId: agentsRevert
      tags: [agents]
      summary: Make an agent what it was in a former revision
      description: The definition becomes a new revision. Repeated, the call changes nothing.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AgentRevert"}
            examples:
              revert: {externalValue: examples/agents-revert.request.json}
      responses:
        "200":
          description: The agent, as it is now.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentAnswer"}
              examples:
                agent: {externalValue: examples/agents-revert.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/agents/{agent_id}:try:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    post:
      operationId: agentsTry
      tags: [agents]
      summary: Create a run with a candidate definition
      description: The agent stays as it is, and need not exist. The run is executed in this cluster, and its tools are live. It also needs `runs:create`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/Prefer"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AgentTry"}
            examples:
              one: {externalValue: examples/agents-try.request.json}
      responses:
        "201":
          description: The run, queued, or as it is after the wait that `Prefer` asked for.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/agents-try.response.json}
        "200":
          description: The run that this idempotency key made before, as it is now.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Preference-Applied: {$ref: "../common.yaml#/components/headers/PreferenceApplied"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                one: {externalValue: examples/agents-try.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Tools.
  /v1/tools:
    get:
      operationId: toolsList
      tags: [tools]
      summary: List the builtin tools and the tenant's own, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of tools.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolList"}
              examples:
                tools: {externalValue: examples/tools-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    get:
      operationId: toolsGet
      tags: [tools]
      summary: Tell of one tool
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The tool.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolAnswer"}
              examples:
                tool: {externalValue: examples/tools-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: toolsPut
      tags: [tools]
      summary: Make a tool of the tenant's own, or replace it
      description: >-
        A builtin's id, and an id that models could not tell from another tool's, are 409: they know a tool by its id without
        `tool.`, with `_` for dots.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - name: keep_secrets
          in: query
          description: Has no effect, because every put keeps the secrets that its body has as `********`, if the tool's URL and other connection settings are unchanged.
          schema: {type: boolean, default: false}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolPut"}
            examples:
              tool: {externalValue: examples/tools-put.request.json}
      responses:
        "200":
          description: The tool, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolAnswer"}
              examples:
                tool: {externalValue: examples/tools-put.response.json}
        "201":
          description: The tool, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolAnswer"}
              examples:
                tool: {externalValue: examples/tools-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: toolsDelete
      tags: [tools]
      summary: Remove a tool of the tenant's own
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:plan:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsPlan
      tags: [tools]
      summary: Show what a put of a tool would change
      description: Validates like the put. It stores nothing and contacts no server.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolPut"}
            examples:
              one: {externalValue: examples/tools-plan.request.json}
      responses:
        "200":
          description: The plan.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/PlanAnswer"}
              examples:
                one: {externalValue: examples/tools-plan.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:refresh:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsRefresh
      tags: [tools]
      summary: Take over what an MCP server offers now, or the card of an outside agent
      description: >-
        Until then, runs use the definitions of its tools as they were. A tool of another kind than `mcp` or `a2a` is 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The server with its new definitions, and what has changed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolRefresh"}
              examples:
                refresh: {externalValue: examples/tools-refresh.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:check:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsCheck
      tags: [tools]
      summary: Try an outside agent as its buyers would meet it
      description: >-
        Sends up to five messages to the agent, and then `check.message`. They may have effects there. It recommends settings, and
        nothing is stored or billed.
        The caller also needs the scope `tools:invoke`. A tool of another kind than `a2a` is 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolCheckRequest"}
            examples:
              check: {externalValue: examples/tools-check.request.json}
      responses:
        "200":
          description: What the check has found, also if the agent has failed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolCheckResponse"}
              examples:
                check: {externalValue: examples/tools-check.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:login:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsLogin
      tags: [tools]
      summary: Begin the OAuth login to an MCP server
      description: >-
        Returns the page to open in a browser. A tool without the OAuth grant `authorization_code` or `personal` is 409.
        With `personal`, the login is the caller's own, and the scope `tools:invoke` suffices.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolLoginBegin"}
            examples:
              login: {externalValue: examples/tools-login.request.json}
      responses:
        "200":
          description: The login, which has to be completed within 10 minutes.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolLoginAnswer"}
              examples:
                login: {externalValue: examples/tools-login.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:complete-login:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsCompleteLogin
      tags: [tools]
      summary: Complete the OAuth login to an MCP server
      description: >-
        Redeems the code and stores the tokens. It reads the server's definitions if there are none yet.
        With the grant `personal`, the scope `tools:invoke` suffices; such a caller reads no definitions, and gets an empty `config`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolLoginComplete"}
            examples:
              login: {externalValue: examples/tools-complete-login.request.json}
      responses:
        "200":
          description: The server with its tools.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolAnswer"}
              examples:
                login: {externalValue: examples/tools-complete-login.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}:logout:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    post:
      operationId: toolsLogout
      tags: [tools]
      summary: Delete a personal login to an MCP server
      description: >-
        The scope `tools:invoke` suffices for the caller's own login. A tool without the OAuth grant `personal` is 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolLogout"}
            examples:
              login: {externalValue: examples/tools-logout.request.json}
      responses:
        "200":
          description: The login is deleted. If there was none, `warnings` says so.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PersonalLoginAnswer"}
              examples:
                login: {externalValue: examples/tools-logout.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools/{tool_id}/logins:
    parameters:
      - $ref: "#/components/parameters/ToolId"
    get:
      operationId: toolsLogins
      tags: [tools]
      summary: List everybody's personal logins to an MCP server
      description: >-
        A tool without the OAuth grant `personal` is 409.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of logins.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PersonalLoginList"}
              examples:
                logins: {externalValue: examples/tools-logins.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tool-logins:
    get:
      operationId: toolsOwnLogins
      tags: [tools]
      summary: List the caller's personal logins
      description: >-
        Has an entry for each server with the OAuth grant `personal` that the caller reaches. The scope `tools:invoke` suffices.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of logins.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PersonalLoginList"}
              examples:
                logins: {externalValue: examples/tools-own-logins.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/tools:fetch:
    post:
      operationId: toolsFetch
      tags: [tools]
      summary: Give a tool worker the calls that wait for it
      description: >-
        A tool worker calls this again and again. Each request fetches calls of one queue, keeps those that the worker has, and says which of them
        it can stop. The results go to `:resolve`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tools:serve
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ToolsFetch"}
            examples:
              fetch: {externalValue: examples/tools-fetch.request.json}
      responses:
        "200":
          description: What there is to do, and what to stop; both are empty when nothing came in time.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ToolsFetchAnswer"}
              examples:
                calls: {externalValue: examples/tools-fetch.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Files.
  /v1/files:
    post:
      operationId: filesCreate
      tags: [files]
      summary: Upload a file for messages to refer to
      description: >-
        The body is the file as it is, of up to 16 MiB, and may have any `Content-Type`. What the bytes show of their type counts more than that
        header, and that more than the name. An upload that breaks off leaves nothing behind. The idempotency key lives as long as its file.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - name: name
          in: query
          required: true
          description: The file's name. Of a path, only the last part counts.
          schema: {type: string, minLength: 1, maxLength: 255}
          example: invoice.pdf
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "201":
          description: The file.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileAnswer"}
              examples:
                file: {externalValue: examples/files-create.response.json}
        "200":
          description: The file that this idempotency key made before.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileAnswer"}
              examples:
                file: {externalValue: examples/files-create.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    get:
      operationId: filesList
      tags: [files]
      summary: List the files, oldest first
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of files.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileList"}
              examples:
                files: {externalValue: examples/files-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/files/{file_id}:
    parameters:
      - $ref: "#/components/parameters/FileId"
    get:
      operationId: filesGet
      tags: [files]
      summary: Tell of one file
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The file, without its bytes.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileAnswer"}
              examples:
                file: {externalValue: examples/files-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: filesDelete
      tags: [files]
      summary: Remove a file
      description: >-
        409 while an unfinished run names it.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/files/{file_id}/content:
    parameters:
      - $ref: "#/components/parameters/FileId"
    get:
      operationId: filesContent
      tags: [files]
      summary: Give the bytes of a file
      description: >-
        As an attachment, which browsers save and don't execute. Its media type is that of the file only for PDF and for images in PNG, JPEG, GIF and WebP;
        texts of all kinds are `text/plain`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The bytes. What broke off has fewer than `Content-Length` says.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            Content-Disposition: {required: true, schema: {type: string}, description: "`attachment`, with the file's name."}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
            application/pdf:
              schema: {type: string, format: binary}
            image/png:
              schema: {type: string, format: binary}
            image/jpeg:
              schema: {type: string, format: binary}
            image/gif:
              schema: {type: string, format: binary}
            image/webp:
              schema: {type: string, format: binary}
            text/plain:
              schema: {type: string, format: binary}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Webhooks.
  /v1/webhooks:
    get:
      operationId: webhooksList
      tags: [webhooks]
      summary: List the webhooks, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of webhooks.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookList"}
              examples:
                webhooks: {externalValue: examples/webhooks-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
    get:
      operationId: webhooksGet
      tags: [webhooks]
      summary: Tell of one webhook
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The webhook, without its secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookAnswer"}
              examples:
                webhook: {externalValue: examples/webhooks-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: webhooksPut
      tags: [webhooks]
      summary: Make a webhook, or replace it
      description: >-
        Only the answer to the request that makes a webhook has its secret, with which its receiver checks signatures. A webhook that is replaced keeps it,
        and is active again if the node has paused it.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/WebhookPut"}
            examples:
              webhook: {externalValue: examples/webhooks-put.request.json}
      responses:
        "200":
          description: The webhook, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookAnswer"}
              examples:
                webhook: {externalValue: examples/webhooks-put.response.json}
        "201":
          description: The webhook, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookAnswer"}
              examples:
                webhook: {externalValue: examples/webhooks-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: webhooksDelete
      tags: [webhooks]
      summary: Remove a webhook
      description: >-
        Its deliveries are deleted with it, also the pending ones.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}:plan:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
    post:
      operationId: webhooksPlan
      tags: [webhooks]
      summary: Show what a put of a webhook would change
      description: Validates like the put. It stores nothing and contacts no server.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/WebhookPut"}
            examples:
              one: {externalValue: examples/webhooks-plan.request.json}
      responses:
        "200":
          description: The plan.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/PlanAnswer"}
              examples:
                one: {externalValue: examples/webhooks-plan.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}:pause:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
    post:
      operationId: webhooksPause
      tags: [webhooks]
      summary: Hold a webhook's later events
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The webhook, without its secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookAnswer"}
              examples:
                webhook: {externalValue: examples/webhooks-pause.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}:resume:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
    post:
      operationId: webhooksResume
      tags: [webhooks]
      summary: Resume a webhook, and send its held events
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The webhook, without its secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebhookAnswer"}
              examples:
                webhook: {externalValue: examples/webhooks-resume.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}/deliveries:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
    get:
      operationId: deliveriesList
      tags: [webhooks]
      summary: List what a webhook was told, the newest first
      description: >-
        A delivery stays in the list for seven days after its last attempt.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of deliveries.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DeliveryList"}
              examples:
                deliveries: {externalValue: examples/deliveries-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver:
    parameters:
      - $ref: "#/components/parameters/WebhookId"
      - $ref: "#/components/parameters/DeliveryId"
    post:
      operationId: deliveriesRedeliver
      tags: [webhooks]
      summary: Tell a webhook again
      description: >-
        It has the same `webhook-id` as before, and up to ten new attempts. A paused webhook gets it too.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The delivery, which is made as soon as possible.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DeliveryAnswer"}
              examples:
                delivery: {externalValue: examples/deliveries-redeliver.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Schedules.
  /v1/schedules:
    get:
      operationId: schedulesList
      tags: [schedules]
      summary: List the schedules, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of schedules.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleList"}
              examples:
                schedules: {externalValue: examples/schedules-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/schedules/{schedule_id}:
    parameters:
      - $ref: "#/components/parameters/ScheduleId"
    get:
      operationId: schedulesGet
      tags: [schedules]
      summary: Tell of one schedule
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The schedule, with its next times.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleAnswer"}
              examples:
                schedule: {externalValue: examples/schedules-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: schedulesPut
      tags: [schedules]
      summary: Make a schedule, or replace it
      description: >-
        Its runs belong to whoever put it last. The overlap `cancel` also needs the scope `runs:cancel`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "#/components/parameters/KeepPaused"
        - $ref: "#/components/parameters/Paused"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SchedulePut"}
            examples:
              schedule: {externalValue: examples/schedules-put.request.json}
      responses:
        "200":
          description: The schedule, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleAnswer"}
              examples:
                schedule: {externalValue: examples/schedules-put.response.json}
        "201":
          description: The schedule, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleAnswer"}
              examples:
                schedule: {externalValue: examples/schedules-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: schedulesDelete
      tags: [schedules]
      summary: Remove a schedule
      description: >-
        Its runs remain.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/schedules/{schedule_id}:plan:
    parameters:
      - $ref: "#/components/parameters/ScheduleId"
    post:
      operationId: schedulesPlan
      tags: [schedules]
      summary: Show what a put of a schedule would change
      description: Validates like the put. It stores nothing and contacts no server.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "#/components/parameters/KeepPaused"
        - $ref: "#/components/parameters/Paused"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SchedulePut"}
            examples:
              one: {externalValue: examples/schedules-plan.request.json}
      responses:
        "200":
          description: The plan.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/PlanAnswer"}
              examples:
                one: {externalValue: examples/schedules-plan.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/schedules/{schedule_id}:pause:
    parameters:
      - $ref: "#/components/parameters/ScheduleId"
    post:
      operationId: schedulesPause
      tags: [schedules]
      summary: Keep a schedule from making runs
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The schedule.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleAnswer"}
              examples:
                schedule: {externalValue: examples/schedules-pause.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/schedules/{schedule_id}:resume:
    parameters:
      - $ref: "#/components/parameters/ScheduleId"
    post:
      operationId: schedulesResume
      tags: [schedules]
      summary: Let a schedule make runs again, from its next time on
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The schedule.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleAnswer"}
              examples:
                schedule: {externalValue: examples/schedules-resume.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/schedules/{schedule_id}:trigger:
    parameters:
      - $ref: "#/components/parameters/ScheduleId"
    post:
      operationId: schedulesTrigger
      tags: [schedules]
      summary: Make a run of a schedule now
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        description: Only a trigger reads the body.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ScheduleTrigger"}
            examples:
              event: {externalValue: examples/schedules-trigger.request.json}
      responses:
        "201":
          description: The run, which belongs to the caller.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunAnswer"}
              examples:
                run: {externalValue: examples/schedules-trigger.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /hooks/{tenant_id}/{schedule_id}:
    parameters:
      - {name: tenant_id, in: path, required: true, schema: {type: string}, example: tnt_demo}
      - $ref: "#/components/parameters/ScheduleId"
    post:
      operationId: schedulesDeliver
      tags: [schedules]
      summary: Send an event to a trigger
      description: The sender needs no API key. It proves that it has the trigger's secret, in the way that `event.verify` names.
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/EventBody"}
            examples:
              event: {externalValue: examples/schedules-deliver.request.json}
      responses:
        "200":
          description: The answer to Slack's check of the URL.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EventChallenge"}
              examples:
                challenge: {externalValue: examples/schedules-deliver.challenge.response.json}
        "202":
          description: The event's run is stored.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EventAccepted"}
              examples:
                run: {externalValue: examples/schedules-deliver.response.json}
        "204":
          description: The event doesn't match `event.when`, or is GitHub's ping.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Memory.
  /v1/memory/{ns}/{key}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/MemoryKey"
    get:
      operationId: memoryGet
      tags: [memory]
      summary: Give what is remembered under a key
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: It.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryAnswer"}
              examples:
                memory: {externalValue: examples/memory-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: memoryPut
      tags: [memory]
      summary: Remember a value under a key
      description: A value has at most 256 KiB as JSON and its metadata 16 KiB (413); a tenant whose memory is full is 429 `quota_exceeded`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemoryPut"}
            examples:
              memory: {externalValue: examples/memory-put.request.json}
      responses:
        "200":
          description: What was put in the place of another value.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryAnswer"}
              examples:
                memory: {externalValue: examples/memory-put.response.json}
        "201":
          description: What was put.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryAnswer"}
              examples:
                memory: {externalValue: examples/memory-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: memoryDelete
      tags: [memory]
      summary: Forget what is under a key
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:write
      parameters:
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/memory/{ns}:
    get:
      operationId: memoryList
      tags: [memory]
      summary: List the values of a namespace, by key
      description: A page ends early once its values exceed 4 MiB.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:read
      parameters:
        - $ref: "#/components/parameters/Namespace"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of values.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryList"}
              examples:
                memories: {externalValue: examples/memory-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/memory/{ns}:status:
    get:
      operationId: memoryStatus
      tags: [memory]
      summary: Count the embedded, pending and refused values of a namespace
      description: Without a connected embedding model, only `values` is counted.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:read
      parameters:
        - $ref: "#/components/parameters/Namespace"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The status.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryStatusAnswer"}
              examples:
                status: {externalValue: examples/memory-status.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/memory/{ns}:batch:
    post:
      operationId: memoryBatch
      tags: [memory]
      summary: Put and delete many values of a namespace
      description: >-
        Applies the changes in their order, in one commit. It stops before a change that fails or that doesn't fit into the commit, and
        `applied` says where. If the first change fails, the response is its error. It takes no idempotency key.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:write
      parameters:
        - $ref: "#/components/parameters/Namespace"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemoryBatch"}
            examples:
              batch: {externalValue: examples/memory-batch.request.json}
      responses:
        "200":
          description: How many of the changes were applied.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryBatchAnswer"}
              examples:
                applied: {externalValue: examples/memory-batch.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/memory/{ns}:search:
    post:
      operationId: memorySearch
      tags: [memory]
      summary: Find values of a namespace
      description: Changes nothing, and so takes no idempotency key. A node without embeddings answers the modes that need them with 409 `unsupported_capability`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: memory:read
      parameters:
        - $ref: "#/components/parameters/Namespace"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemorySearch"}
            examples:
              search: {externalValue: examples/memory-search.request.json}
      responses:
        "200":
          description: What was found, best first.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemoryResults"}
              examples:
                results: {externalValue: examples/memory-search.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Health.
  /healthz:
    get:
      operationId: healthz
      tags: [health]
      summary: Say that the process serves
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: It does.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Liveness"}
              examples:
                alive: {externalValue: examples/healthz.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /readyz:
    get:
      operationId: readyz
      tags: [health]
      summary: Say whether this node can take work, and name what it depends on
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: It can.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
              examples:
                ready: {externalValue: examples/readyz.response.json}
        "503":
          description: It can't; what is in the way says so in `dependencies`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /v1/health:
    get:
      operationId: stackAHealth
      tags: [health]
      summary: Say that Stack A answers
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: It does.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/Health"}
              examples:
                health: {externalValue: examples/stack-a-health.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /v1/sign-ins:
    get:
      operationId: signInsList
      tags: [health]
      summary: List the issuers with which people can sign in
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: What a program needs to know for asking them. None of it is secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SignInList"}
              examples:
                issuers: {externalValue: examples/sign-ins-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /v1/whoami:
    get:
      operationId: whoami
      tags: [health]
      summary: Say whose credential this is
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: any
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: Who calls, in which tenant, with which rights, and until when.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WhoamiAnswer"}
              examples:
                key: {externalValue: examples/whoami.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Tenants.
  /v1/admin/tenants:
    get:
      operationId: tenantsList
      tags: [admin]
      summary: List all tenants, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of tenants.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantList"}
              examples:
                tenants: {externalValue: examples/tenants-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    post:
      operationId: tenantsCreate
      tags: [admin]
      summary: Make a tenant
      description: >-
        What is left out comes from the plan tier: `demo`, `standard` (which is the default) or `enterprise`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TenantCreate"}
            examples:
              tenant: {externalValue: examples/tenants-create.request.json}
      responses:
        "201":
          description: The tenant.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-create.response.json}
        "200":
          description: The tenant that this idempotency key made before.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-create.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    get:
      operationId: tenantsGet
      tags: [admin]
      summary: Tell of one tenant
      description: >-
        A tenant that is not one's own does not exist for anybody but a platform admin. So it is with every path below it.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The tenant.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    patch:
      operationId: tenantsUpdate
      tags: [admin]
      summary: Change some of a tenant
      description: >-
        A tenant's own admin changes its name, its default policy and its metadata; the rest takes `platform:admin`. A new plan
        tier by itself changes no limit.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TenantUpdate"}
            examples:
              tenant: {externalValue: examples/tenants-update.request.json}
      responses:
        "200":
          description: The tenant, changed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-update.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: tenantsDelete
      tags: [admin]
      summary: Delete a disabled tenant with everything that it has
      description: >-
        Takes `platform:admin`, with a key of another tenant. It goes on in the background and can't be undone; no tenant gets the id again.
        Repeating it is harmless.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - name: erase
          in: query
          description: >-
            Also erases what the tenant's runs have left at its sellers in this cluster, even if the tenant was deleted before.
            Statements stay.
          schema: {type: boolean, default: false}
      responses:
        "202":
          description: The deletion has begun.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantDeletionAnswer"}
              examples:
                deletion: {externalValue: examples/tenants-delete.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}/export:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    get:
      operationId: tenantsExport
      tags: [admin]
      summary: Copy what a tenant has
      description: >-
        Takes `platform:admin`. One JSON object a line, whose only member says what it is: `tenant`, `key`, `usage`, `sale`, `agent`,
        `agent_revision`, `tool`, `run`, `event`, `call`, `conversation`, `memory`, `file`, `file_content`, `response`, `response_content`,
        `customer_memory`, `budget`, `schedule`, `webhook`, `delivery`,
        `ruleset`, `route`, `offer`, `audit_retention` or `audit_record`; `unreadable` names a damaged record. Secrets are left out. The
        last line is the `audit_head`; without it, the copy broke off, and an `error` in the last line says why. The audit log records the export.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The copy.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/jsonl:
              schema: {type: string}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenant-deletions:
    get:
      operationId: tenantDeletionsList
      tags: [admin]
      summary: List the tenants that were deleted, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of deletions.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantDeletionList"}
              examples:
                deletions: {externalValue: examples/tenant-deletions-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}:enable:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    post:
      operationId: tenantsEnable
      tags: [admin]
      summary: Let a tenant in again
      description: >-
        Takes `platform:admin`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The tenant, active.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-enable.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}:disable:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    post:
      operationId: tenantsDisable
      tags: [admin]
      summary: Shut a tenant out
      description: >-
        Takes `platform:admin`. Its keys are refused from now on, at every node.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The tenant, disabled.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TenantAnswer"}
              examples:
                tenant: {externalValue: examples/tenants-disable.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}/quotas:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    get:
      operationId: quotasGet
      tags: [admin]
      summary: Give a tenant's quotas
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The quotas.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/QuotaAnswer"}
              examples:
                quotas: {externalValue: examples/quotas-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: quotasPut
      tags: [admin]
      summary: Set a tenant's quotas
      description: >-
        Takes `platform:admin`. A limit that is left out stays, and null lifts it.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/QuotaPut"}
            examples:
              quotas: {externalValue: examples/quotas-put.request.json}
      responses:
        "200":
          description: The quotas.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/QuotaAnswer"}
              examples:
                quotas: {externalValue: examples/quotas-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Keys.
  /v1/admin/tenants/{id}/keys:
    parameters:
      - $ref: "#/components/parameters/TenantId"
    get:
      operationId: keysList
      tags: [admin]
      summary: List a tenant's keys, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: principal_id
          in: query
          description: Only keys that this principal owns, has issued or has rotated.
          schema: {type: string}
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of keys, without their secrets.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyList"}
              examples:
                keys: {externalValue: examples/keys-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    post:
      operationId: keysIssue
      tags: [admin]
      summary: Issue a key
      description: >-
        A key gives nothing that its issuer has not got.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyCreate"}
            examples:
              key: {externalValue: examples/keys-issue.request.json}
      responses:
        "201":
          description: "The key, with its secret: the one time that it is shown."
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuedKeyAnswer"}
              examples:
                key: {externalValue: examples/keys-issue.response.json}
        "200":
          description: The key that this idempotency key made before, without its secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuedKeyAnswer"}
              examples:
                key: {externalValue: examples/keys-issue.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}/keys/{key_id}:
    parameters:
      - $ref: "#/components/parameters/TenantId"
      - $ref: "#/components/parameters/KeyId"
    delete:
      operationId: keysRevoke
      tags: [admin]
      summary: End a key and all its secrets
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: warnings
          in: query
          description: Answer 200, with warnings that name what will stop.
          schema: {type: boolean}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: It is gone, and the request has asked for warnings.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RevokedKeyAnswer"}
              examples:
                key: {externalValue: examples/keys-revoke.response.json}
        "204":
          description: It is gone, at every node.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tenants/{id}/keys/{key_id}:rotate:
    parameters:
      - $ref: "#/components/parameters/TenantId"
      - $ref: "#/components/parameters/KeyId"
    post:
      operationId: keysRotate
      tags: [admin]
      summary: Give a key a new secret
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyRotate"}
            examples:
              key: {externalValue: examples/keys-rotate.request.json}
      responses:
        "200":
          description: The key, with its new secret; without it when the answer is replayed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuedKeyAnswer"}
              examples:
                key: {externalValue: examples/keys-rotate.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Audit.
  /v1/admin/audit:
    get:
      operationId: auditList
      tags: [admin]
      summary: List who did what, and who was refused what
      description: >-
        A tenant's records form a chain, and so do the platform's own: each holds the hash of the one before. A page may hold
        fewer than `limit` records although there are more; `next_cursor` says so.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: tenant_id
          in: query
          description: Whose chain; one's own when it is left out. Others', and `platform` for the platform's own, take `platform:admin`.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: from
          in: query
          description: Only records of this time or later.
          schema: {type: string, format: date-time}
        - name: to
          in: query
          description: Only records before this time.
          schema: {type: string, format: date-time}
        - name: action
          in: query
          description: Only this action, such as `run.create`; a beginning without a dot, such as `backup`, or one with a dot at its end, such as `run.`, selects all that begin so.
          schema: {type: string}
        - name: principal_id
          in: query
          description: Only records of this principal.
          schema: {type: string}
        - name: peer
          in: query
          description: Only records of the runs that were offered to this organisation or to an outside agent at this host, and of what the organisation has done here.
          schema: {type: string}
        - name: order
          in: query
          description: "`asc` is the oldest first."
          schema: {type: string, enum: [asc, desc], default: asc}
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of records, and the end of the chain.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AuditList"}
              examples:
                records: {externalValue: examples/audit-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/audit/retention:
    get:
      operationId: auditRetentionGet
      tags: [admin]
      summary: Say how long audit records are kept
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: tenant_id
          in: query
          description: Whose chain; one's own when it is left out. Others', and `platform` for the platform's own, take `platform:admin`.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The period.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AuditRetentionAnswer"}
              examples:
                period: {externalValue: examples/audit-retention-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: auditRetentionPut
      tags: [admin]
      summary: Say how long audit records are to be kept
      description: >-
        Older records are deleted from the beginning of the chain. A signed record stands for them.
        What is left out means for ever.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - name: tenant_id
          in: query
          description: Whose chain; one's own when it is left out. Others', and `platform` for the platform's own, take `platform:admin`.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AuditRetentionPut"}
            examples:
              period: {externalValue: examples/audit-retention-put.request.json}
      responses:
        "200":
          description: The new period.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AuditRetentionAnswer"}
              examples:
                period: {externalValue: examples/audit-retention-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # The cluster.
  /v1/admin/cluster:
    get:
      operationId: clusterGet
      tags: [admin]
      summary: Tell how the cluster's members are
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - name: brief
          in: query
          description: Leave out `run_storage`, which takes longer the more tenants there are, and the warnings about backups and model backends that fail.
          schema: {type: boolean, default: false}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The cluster as this node sees it; also without a leader.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster:transfer-leader:
    post:
      operationId: clusterTransferLeader
      tags: [admin]
      summary: Transfer leadership
      description: >-
        The request is recorded at once; leadership changes a moment later.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LeaderTransfer"}
            examples:
              cluster: {externalValue: examples/cluster-transfer-leader.request.json}
      responses:
        "200":
          description: The cluster as this node sees it now.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-transfer-leader.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster:rotate-gossip-key:
    post:
      operationId: clusterRotateGossipKey
      tags: [admin]
      summary: Give the members' gossip a new key
      description: >-
        Asking again is safe, also when a rotation broke off; with an idempotency key the same request gives one new key.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The cluster. No member that answers has the old key any more.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-rotate-gossip-key.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster:rotate-ca:
    post:
      operationId: clusterRotateCa
      tags: [admin]
      summary: Replace the CA that signs the nodes' certificates
      description: >-
        The members get certificates of the new CA, and the peers are told; `ca` in the cluster says how far they are. The former CA is trusted until all have
        followed. While it is, this changes nothing. 409 `unsupported_capability` if peers haven't said that they can
        follow: `details.peerings` names them.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CARotation"}
            examples:
              cluster: {externalValue: examples/cluster-rotate-ca.request.json}
      responses:
        "200":
          description: The cluster. Its `ca` is the new one.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-rotate-ca.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster:retire-ca:
    post:
      operationId: clusterRetireCa
      tags: [admin]
      summary: Refuse the former CA now
      description: >-
        Doesn't wait for members and peers that have not followed. Members get a new certificate when they return. Changes nothing if no former CA is trusted.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The cluster. It trusts its present `ca` only.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-retire-ca.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster:finalize:
    post:
      operationId: clusterFinalize
      tags: [admin]
      summary: Make an upgrade final
      description: >-
        Raises the store to the version that the upgraded members support. After that, none of them can return to its
        earlier release. 409 `unsupported_capability` names the members that don't support the version yet, in
        `details.behind`. Changes nothing if the version is in use already.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The cluster. Its `upgrade` is final.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterAnswer"}
              examples:
                cluster: {externalValue: examples/cluster-finalize.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/members/{stack_id}:
    parameters:
      - $ref: "#/components/parameters/StackId"
    delete:
      operationId: membersRemove
      tags: [admin]
      summary: Remove a member for good
      description: >-
        409 when the voters that answer could not go on without it.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "204":
          description: It is out; no node accepts its certificate any more.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/members/{stack_id}:drain:
    parameters:
      - $ref: "#/components/parameters/StackId"
    post:
      operationId: membersDrain
      tags: [admin]
      summary: Give a member no new runs
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The member.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberAnswer"}
              examples:
                member: {externalValue: examples/members-drain.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/members/{stack_id}:undrain:
    parameters:
      - $ref: "#/components/parameters/StackId"
    post:
      operationId: membersUndrain
      tags: [admin]
      summary: Give a drained member runs again
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The member.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberAnswer"}
              examples:
                member: {externalValue: examples/members-undrain.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/join-tokens:
    post:
      operationId: joinTokensCreate
      tags: [admin]
      summary: Make a token that lets nodes join
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/JoinTokenCreate"}
            examples:
              token: {externalValue: examples/join-tokens-create.request.json}
      responses:
        "201":
          description: "The token: the one time that it is shown."
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/JoinTokenAnswer"}
              examples:
                token: {externalValue: examples/join-tokens-create.response.json}
        "200":
          description: What this idempotency key made before, without the token.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/JoinTokenAnswer"}
              examples:
                token: {externalValue: examples/join-tokens-create.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/secrets:
    get:
      operationId: clusterSecretsList
      tags: [admin]
      summary: List the secrets that only their sources can replace, without their values
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: All secrets, administrators' keys first. The list has no pages.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterSecretList"}
              examples:
                secrets: {externalValue: examples/cluster-secrets-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
  /v1/admin/cluster/join-secrets:
    get:
      operationId: joinSecretsList
      tags: [admin]
      summary: List the join secrets, without their texts
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
      responses:
        "200":
          description: The join secrets, by id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/JoinSecretList"}
              examples:
                secrets: {externalValue: examples/join-secrets-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    post:
      operationId: joinSecretsCreate
      tags: [admin]
      summary: Make a secret with which named nodes join whenever they need to
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/JoinSecretCreate"}
            examples:
              secret: {externalValue: examples/join-secrets-create.request.json}
      responses:
        "201":
          description: "The secret: the one time that it is shown."
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/JoinSecretAnswer"}
              examples:
                secret: {externalValue: examples/join-secrets-create.response.json}
        "200":
          description: What this idempotency key made before, without the secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/JoinSecretAnswer"}
              examples:
                secret: {externalValue: examples/join-secrets-create.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/cluster/join-secrets/{secret_id}:
    parameters:
      - name: secret_id
        in: path
        required: true
        schema: {$ref: "../common.yaml#/components/schemas/Name"}
    delete:
      operationId: joinSecretsRevoke
      tags: [admin]
      summary: Revoke a join secret
      description: >-
        Nodes that joined with it stay members.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "204":
          description: Nobody joins with it any more.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Issuers.
  /v1/admin/issuers:
    get:
      operationId: issuersList
      tags: [admin]
      summary: List the issuers whose tokens are accepted, by id
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
      responses:
        "200":
          description: The issuers, by id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuerList"}
              examples:
                issuers: {externalValue: examples/issuers-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/issuers:explain:
    post:
      operationId: issuersExplain
      tags: [admin]
      summary: Say what a token may do here, and why
      description: >-
        The token is judged like that of a request, and used for nothing else.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenExplain"}
            examples:
              token: {externalValue: examples/issuers-explain.request.json}
      responses:
        "200":
          description: Whether the token is accepted; which rule decides that, or why none does.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenExplanationAnswer"}
              examples:
                explanation: {externalValue: examples/issuers-explain.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/issuers/{issuer_id}:
    parameters:
      - $ref: "#/components/parameters/IssuerId"
    get:
      operationId: issuersGet
      tags: [admin]
      summary: Read an issuer
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The issuer.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuerAnswer"}
              examples:
                issuer: {externalValue: examples/issuers-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: issuersPut
      tags: [admin]
      summary: Accept the tokens of an issuer, or change what they may do
      description: >-
        Every node uses it at once. It is stored also while it does not answer; `warnings` says so.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/IssuerPut"}
            examples:
              issuer: {externalValue: examples/issuers-put.request.json}
      responses:
        "200":
          description: The issuer, changed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuerAnswer"}
              examples:
                issuer: {externalValue: examples/issuers-put.response.json}
        "201":
          description: The issuer, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IssuerAnswer"}
              examples:
                issuer: {externalValue: examples/issuers-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: issuersDelete
      tags: [admin]
      summary: Delete an issuer
      description: >-
        None of its tokens is accepted any more.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  # Backends, prices, backup.
  /v1/admin/backends:
    get:
      operationId: backendsList
      tags: [admin]
      summary: List the model backends of this node, by name
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: brief
          in: query
          description: Use the results of recent probes, which are at most 30 seconds old, instead of asking each backend now.
          schema: {type: boolean, default: false}
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
      responses:
        "200":
          description: The backends, by name, and whether they answer. Whoever isn't a platform admin sees those that the tenant may use.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackendList"}
              examples:
                backends: {externalValue: examples/backends-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backends/{name}:
    parameters:
      - $ref: "#/components/parameters/BackendName"
    get:
      operationId: backendsGet
      tags: [admin]
      summary: Read a connected model backend, with its models
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The backend, without its key.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackendAnswer"}
              examples:
                backend: {externalValue: examples/backends-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: backendsPut
      tags: [admin]
      summary: Connect a model backend, or change it
      description: >-
        The node asks the server for its models first, and stores nothing if that fails. Every node uses the backend at once.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/BackendPut"}
            examples:
              backend: {externalValue: examples/backends-put.request.json}
      responses:
        "200":
          description: The backend, changed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackendAnswer"}
              examples:
                backend: {externalValue: examples/backends-put.response.json}
        "201":
          description: The backend, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackendAnswer"}
              examples:
                backend: {externalValue: examples/backends-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: backendsDelete
      tags: [admin]
      summary: Disconnect a model backend
      description: >-
        Calls under way go on.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is gone.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backends/{name}:test:
    parameters:
      - $ref: "#/components/parameters/BackendName"
    post:
      operationId: backendsTest
      tags: [admin]
      summary: Ask a model of the backend for one word
      description: >-
        This shows what a list of models doesn't: that the key is valid for calls, that the account has credit, and that the model works. It costs a few tokens, which no tenant pays.
        The call is streamed and has the same output limit as a run's. An embedding model is asked for the vector of one word instead.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/BackendTest"}
            examples:
              backend: {externalValue: examples/backends-test.request.json}
      responses:
        "200":
          description: Whether the model answered.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackendTestAnswer"}
              examples:
                backend: {externalValue: examples/backends-test.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tiers:
    get:
      operationId: tiersList
      tags: [admin]
      summary: List the tiers, with the models that serve them
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
      responses:
        "200":
          description: The tiers, by name.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TierList"}
              examples:
                tiers: {externalValue: examples/tiers-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/tiers/{tier}:
    parameters:
      - $ref: "#/components/parameters/TierName"
    put:
      operationId: tiersPut
      tags: [admin]
      summary: Decide which models serve a tier
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TierPut"}
            examples:
              tier: {externalValue: examples/tiers-put.request.json}
      responses:
        "200":
          description: The tier.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TierAnswer"}
              examples:
                tier: {externalValue: examples/tiers-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: tiersDelete
      tags: [admin]
      summary: Leave the choice of a tier's models to the node again
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/prices:
    get:
      operationId: pricesGet
      tags: [admin]
      summary: Give the price list that calls are metered by
      description: A customer gets only the models that it may use. Its default price is zero unless one of those has no price.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The list.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PriceAnswer"}
              examples:
                prices: {externalValue: examples/prices-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: pricesPut
      tags: [admin]
      summary: Replace the price list of the whole cluster
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PricePut"}
            examples:
              prices: {externalValue: examples/prices-put.request.json}
      responses:
        "200":
          description: The list.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PriceAnswer"}
              examples:
                prices: {externalValue: examples/prices-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backup-targets:
    get:
      operationId: backupTargetsList
      tags: [admin]
      summary: List where backups are written
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
      responses:
        "200":
          description: The targets, by name.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupTargetList"}
              examples:
                one: {externalValue: examples/backup-targets-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backup-targets/{name}:
    parameters:
      - $ref: "#/components/parameters/BackupTargetName"
    get:
      operationId: backupTargetsGet
      tags: [admin]
      summary: Give one backup target
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The target.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupTargetAnswer"}
              examples:
                one: {externalValue: examples/backup-targets-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: backupTargetsPut
      tags: [admin]
      summary: Have the cluster write backups to a place, by a schedule
      description: >-
        A new place, or a new `secret_access_key`, gets a backup at once. If that fails within three seconds, the answer says why.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/BackupTargetPut"}
            examples:
              one: {externalValue: examples/backup-targets-put.request.json}
      responses:
        "200":
          description: The target.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupTargetAnswer"}
              examples:
                one: {externalValue: examples/backup-targets-put.response.json}
        "201":
          description: The target.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupTargetAnswer"}
              examples:
                one: {externalValue: examples/backup-targets-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: backupTargetsDelete
      tags: [admin]
      summary: Delete a backup target
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is deleted. Its backups stay where they are.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backup-targets/{name}:run:
    parameters:
      - $ref: "#/components/parameters/BackupTargetName"
    post:
      operationId: backupTargetsRun
      tags: [admin]
      summary: Ask for a backup now
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "202":
          description: The leader begins. `last_backup` or `last_failure` of the target says later what became of it.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupTargetAnswer"}
              examples:
                one: {externalValue: examples/backup-targets-run.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/file-bucket:
    get:
      operationId: fileBucketGet
      tags: [admin]
      summary: Show the file bucket, and count its files
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: The bucket.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileBucketAnswer"}
              examples:
                one: {externalValue: examples/file-bucket-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: fileBucketPut
      tags: [admin]
      summary: Keep the bytes of new files in a bucket
      description: >-
        The node first writes, reads and deletes an object there.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/FileBucketPut"}
            examples:
              one: {externalValue: examples/file-bucket-put.request.json}
      responses:
        "200":
          description: The bucket.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileBucketAnswer"}
              examples:
                one: {externalValue: examples/file-bucket-put.response.json}
        "201":
          description: The bucket.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileBucketAnswer"}
              examples:
                one: {externalValue: examples/file-bucket-put.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: fileBucketDelete
      tags: [admin]
      summary: Stop using a bucket that holds no files
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - name: abandon
          in: query
          description: Leave the objects of deleted files and unfinished uploads in the bucket, which need not be reachable.
          schema: {type: boolean, default: false}
      responses:
        "204":
          description: The members store new files again.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "412": {$ref: "../common.yaml#/components/responses/PreconditionFailed"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/file-bucket:move:
    post:
      operationId: fileBucketMove
      tags: [admin]
      summary: Move files to the bucket for about ten seconds
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The bucket. Repeat the call until `embedded_files` is 0.
          headers:
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileBucketAnswer"}
              examples:
                one: {externalValue: examples/file-bucket-move.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/file-bucket:prune:
    post:
      operationId: fileBucketPrune
      tags: [admin]
      summary: Remove the objects of deleted files before their grace period ends
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/FileBucketPrune"}
            examples:
              one: {externalValue: examples/file-bucket-prune.request.json}
      responses:
        "200":
          description: The bucket. Repeat the call while `more_to_prune` is true.
          headers:
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FileBucketAnswer"}
              examples:
                one: {externalValue: examples/file-bucket-prune.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/postgres-copy:retry:
    post:
      operationId: postgresCopyRetry
      tags: [admin]
      summary: Copy the runs that PostgreSQL refused again
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The number of refused runs that were selected.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PostgresResolution"}
              examples:
                one: {externalValue: examples/postgres-copy-retry.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/postgres-copy:release:
    post:
      operationId: postgresCopyRelease
      tags: [admin]
      summary: Let retention delete runs that PostgreSQL lacks
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PostgresRelease"}
            examples:
              one: {externalValue: examples/postgres-copy-release.request.json}
      responses:
        "200":
          description: The number of refused runs that were selected.
          headers:
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PostgresResolution"}
              examples:
                one: {externalValue: examples/postgres-copy-release.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin/backup:
    post:
      operationId: backupCreate
      tags: [admin]
      summary: Take a copy of the whole store, of every tenant
      description: >-
        Changes nothing but the audit, and so takes no idempotency key.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: platform:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - name: allow_incomplete
          in: query
          description: Leave out the files that the file bucket doesn't serve, instead of failing. The backup names them.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: The copy. One that broke off has fewer bytes than `Content-Length` says.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/x-tar:
              schema: {type: string, format: binary}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/admin:recover:
    post:
      operationId: adminRecover
      tags: [admin]
      summary: Issue a platform administrator's key after the last one was lost
      description: >-
        Served only by the socket `admin.sock` in a node's data directory, which belongs to the user that the node runs as. The audit log of the
        platform records `platform.recover`, an emergency.
      security: []
      x-agentos-door: socket
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AdminRecover"}
            examples:
              one: {externalValue: examples/admin-recover.request.json}
      responses:
        "201":
          description: The new key, with its secret.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AdminRecovered"}
              examples:
                one: {externalValue: examples/admin-recover.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/admin:setup:
    post:
      operationId: adminSetup
      tags: [admin]
      summary: Hand a member the files of a new node
      description: >-
        Served only by the socket `admin.sock` in a node's data directory, so no API key can call it. The node keeps the files in memory until
        the new machine fetches them. Earlier tokens for the same host or node end. The audit log records `cluster.setup.create`.
      security: []
      x-agentos-door: socket
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AdminSetup"}
            examples:
              one: {externalValue: examples/admin-setup.request.json}
      responses:
        "201":
          description: The set-up token is valid.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AdminSetupCreated"}
              examples:
                one: {externalValue: examples/admin-setup.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/admin:rekey:
    post:
      operationId: adminRekey
      tags: [admin]
      summary: Announce the key that is to replace the seal key
      description: >-
        Served only by the socket `admin.sock` in a node's data directory, so no API key can call it. The cluster switches once the
        settings of all members yield the key. Repeating the request is harmless. The audit log records `cluster.seal_key.announce`.
      security: []
      x-agentos-door: socket
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AdminRekey"}
            examples:
              one: {externalValue: examples/admin-rekey.request.json}
      responses:
        "200":
          description: The key is announced, or in use.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AdminRekeyAnswer"}
              examples:
                one: {externalValue: examples/admin-rekey.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  # Documents.
  /openapi/{name}.yaml:
    get:
      operationId: openapiGet
      tags: [documents]
      summary: Give one of the documents that describe this API
      security: []
      parameters:
        - name: name
          in: path
          required: true
          schema: {type: string, enum: [stack-a, stack-b, federation, common]}
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The document.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag:
              description: Of this very content, for `If-None-Match`.
              schema: {type: string}
          content:
            application/yaml:
              schema: {type: string}
        "304":
          description: The reader has it already (`If-None-Match`).
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag:
              description: Of this very content, for `If-None-Match`.
              schema: {type: string}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /docs/:
    get:
      operationId: docsGet
      tags: [documents]
      summary: Give a page on which people read these documents
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The page. It needs nothing from elsewhere.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag:
              description: Of this very content, for `If-None-Match`.
              schema: {type: string}
          content:
            text/html:
              schema: {type: string}
        "304":
          description: The reader has it already (`If-None-Match`).
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag:
              description: Of this very content, for `If-None-Match`.
              schema: {type: string}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  # The Agent2Agent protocol.
  /a2a/{agent_id}:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    post:
      operationId: a2aCall
      tags: [a2a]
      summary: Speak to an agent by the Agent2Agent protocol
      description: >-
        JSON-RPC 2.0 with the methods of version 1.0 or, without the header `A2A-Version`, of 0.3. A body holds at most 32 MiB. What a
        method does needs the same scopes as its call under `/v1`. An agent that its tenant neither offers nor buys answers 404.
        The path may end in a slash. A malformed body or a wrong `Content-Type` gets an error of JSON-RPC with status 200.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - name: A2A-Version
          in: header
          description: The version of the protocol, `1.0` or `0.3`. Another one gets the error -32009.
          schema: {type: string}
          example: "1.0"
        - name: Last-Event-ID
          in: header
          description: The `id:` of the last event that the client has of a task.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/A2ARequest"}
            examples:
              send: {externalValue: examples/a2a-call.request.json}
      responses:
        "200":
          description: >-
            The result or the error of the method, or the events of a task, each as such a response. The stream: frames of `data: <a
            response on one line>`. Those with `id:` say up to where the client knows the run's journal; sent back as `Last-Event-ID`
            with `SubscribeToTask`, the stream goes on there. A comment keeps a quiet stream open every 15 s.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/A2AResponse"}
              examples:
                task: {externalValue: examples/a2a-call.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/A2AResponse"}
              x-agentos-event: A2AResponse
              examples:
                stream: {externalValue: examples/a2a-call.response.sse}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /a2a/{agent_id}/.well-known/agent-card.json:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentCardGet
      tags: [a2a]
      summary: Give the card of an agent that the tenant offers
      description: Without a credential, the card of the only public agent with this id; 401 if there is none, or several.
      security:
        - bearer: []
        - apiKey: []
        - {}
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The card.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentCard"}
              examples:
                card: {externalValue: examples/agent-card-get.response.json}
        "304":
          description: The client has this card already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /.well-known/oauth-protected-resource/mcp:
    get:
      operationId: mcpResourceMetadata
      tags: [mcp]
      summary: Tell MCP clients where to sign in
      description: Protected resource metadata (RFC 9728). It is 404 unless an issuer has `mcp`.
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The metadata.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            Access-Control-Allow-Origin: {description: Any page may read the metadata., schema: {type: string}}
            Access-Control-Allow-Methods: {description: For CORS., schema: {type: string}}
            Access-Control-Allow-Headers: {description: For CORS., schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ResourceMetadata"}
              examples:
                metadata: {externalValue: examples/mcp-resource-metadata.response.json}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /.well-known/agent-card.json:
    get:
      operationId: agentCard
      tags: [a2a]
      summary: Give the card of an agent that its tenant shows to everybody
      description: Any other agent answers 404, as one that doesn't exist.
      security: []
      parameters:
        - name: tenant_id
          in: query
          schema: {type: string}
          example: tnt_demo
        - name: agent_id
          in: query
          schema: {type: string}
          example: agt_support
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The card.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentCard"}
              examples:
                card: {externalValue: examples/agent-card.response.json}
        "304":
          description: The client has this card already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /a2a/{tenant_id}/{agent_id}/.well-known/agent-card.json:
    parameters:
      - {name: tenant_id, in: path, required: true, schema: {type: string}, example: tnt_demo}
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentCardPublic
      tags: [a2a]
      summary: Give the card of a public agent below its base URL
      description: Any other agent answers 404, as one that doesn't exist.
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The card.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentCard"}
              examples:
                card: {externalValue: examples/agent-card-public.response.json}
        "304":
          description: The client has this card already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /a2a/{agent_id}:whole:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    post:
      operationId: a2aCallWhole
      tags: [a2a]
      summary: Speak to an agent whose streams have each answer in one piece
      description: >-
        Like `POST /a2a/{agent_id}`, but a stream has the artifact once, when it is complete, and an output by a schema is text.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - name: A2A-Version
          in: header
          description: The version of the protocol, `1.0` or `0.3`. Another one gets the error -32009.
          schema: {type: string}
          example: "1.0"
        - name: Last-Event-ID
          in: header
          description: The `id:` of the last event that the client has of a task.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/A2ARequest"}
            examples:
              send: {externalValue: examples/a2a-call-whole.request.json}
      responses:
        "200":
          description: >-
            The result or the error of the method, or the events of a task, each as such a response. The stream: frames of `data: <a
            response on one line>`. Those with `id:` say up to where the client knows the run's journal; sent back as `Last-Event-ID`
            with `SubscribeToTask`, the stream goes on there. A comment keeps a quiet stream open every 15 s.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/A2AResponse"}
              examples:
                task: {externalValue: examples/a2a-call-whole.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/A2AResponse"}
              x-agentos-event: A2AResponse
              examples:
                stream: {externalValue: examples/a2a-call-whole.response.sse}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /a2a/{agent_id}:whole/.well-known/agent-card.json:
    parameters:
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentCardGetWhole
      tags: [a2a]
      summary: Give the card of an offered agent, for answers in one piece
      description: >-
        Like the card without `:whole`, but its address for messages ends in `:whole`.
      security:
        - bearer: []
        - apiKey: []
        - {}
      x-agentos-scope: runs:create
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The card.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentCard"}
              examples:
                card: {externalValue: examples/agent-card-get-whole.response.json}
        "304":
          description: The client has this card already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /a2a/{tenant_id}/{agent_id}:whole/.well-known/agent-card.json:
    parameters:
      - {name: tenant_id, in: path, required: true, schema: {type: string}, example: tnt_demo}
      - $ref: "#/components/parameters/AgentId"
    get:
      operationId: agentCardPublicWhole
      tags: [a2a]
      summary: Give the card of a public agent, for answers in one piece
      description: >-
        Like the card without `:whole`, but its address for messages ends in `:whole`.
      security: []
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The card.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AgentCard"}
              examples:
                card: {externalValue: examples/agent-card-public-whole.response.json}
        "304":
          description: The client has this card already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: 'Of this card, for `If-None-Match`.', schema: {type: string}}
            Last-Modified: {description: 'When the agent was changed, for `If-Modified-Since`.', schema: {type: string}}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  # The Model Context Protocol.
  /mcp:
    post:
      operationId: mcpCall
      tags: [mcp]
      summary: Use the tenant's agents as tools of the Model Context Protocol
      description: >-
        One message of JSON-RPC 2.0 over stateless streamable HTTP. The credential also needs `runs:read`. The path may end in a slash.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: runs:create
      parameters:
        - name: wait_seconds
          in: query
          description: How long a tool call waits for its run before it returns the run's id.
          schema: {type: integer, minimum: 1, maximum: 3600, default: 50}
        - name: Mcp-Protocol-Version
          in: header
          description: The revision of the protocol.
          schema: {type: string}
        - name: Mcp-Session-Id
          in: header
          description: The value from the response to `initialize`. It tells the calls of clients with the same credential apart.
          schema: {type: string}
        - $ref: "../common.yaml#/components/parameters/IdempotencyKey"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MCPRequest"}
            examples:
              call: {externalValue: examples/mcp-call.request.json}
      responses:
        "200":
          description: >-
            The result or the error of the method. For a request with a progress token, a stream of notifications that ends with it. The
            stream: frames with one message each.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Mcp-Session-Id: {description: 'A random id, in the response to `initialize`.', schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MCPMessage"}
              examples:
                result: {externalValue: examples/mcp-call.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/MCPMessage"}
              x-agentos-event: MCPMessage
              examples:
                stream: {externalValue: examples/mcp-call.response.sse}
        "202":
          description: A notification was accepted.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
        "400":
          description: An error of JSON-RPC for a malformed message, or `invalid_request` for the query or a header of this API.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/MCPRefusal"}}
            application/problem+json: {schema: {$ref: "../common.yaml#/components/schemas/Problem"}}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404":
          description: "`not_found` for the tenant in `X-Tenant-Id`, or the error -32601 in revision 2026-07-28."
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/MCPRefusal"}}
            application/problem+json: {schema: {$ref: "../common.yaml#/components/schemas/Problem"}}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  # Kept for what is to come.
  /console/:
    get:
      operationId: consoleGet
      tags: [reserved]
      summary: Give the console's first page
      security: []
      x-agentos-status: planned
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      responses:
        "200":
          description: The page.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            text/html:
              schema: {type: string}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
components:
  securitySchemes:
    bearer: {$ref: "../common.yaml#/components/securitySchemes/bearer"}
    apiKey: {$ref: "../common.yaml#/components/securitySchemes/apiKey"}

  parameters:
    AgentId:
      name: agent_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: agt_sample_echo_v1
    ConfirmRepeat:
      name: confirm_repeat
      in: query
      description: Whether a retry or a resumed run may repeat an effect. Unless it is true, such a request gets 409 with the reason `repeats_effect`.
      schema: {type: boolean}
    RunId:
      name: run_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: run_01JC2Y4H6Q3V8K0ZB5T7M9N1PX
    ToolId:
      name: tool_id
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ToolId"}
      example: tool.echo
    KeepPaused:
      name: keep_paused
      in: query
      description: A schedule that the node has paused stays paused, as one that a person has paused always does.
      schema: {type: boolean, default: false}
    Paused:
      name: paused
      in: query
      description: The schedule is stored as paused, even if it is new or active. With `false`, it is resumed, even if a person has paused it.
      schema: {type: boolean}
    ScheduleId:
      name: schedule_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Id"}
      example: sch_news
    FileId:
      name: file_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Id"}
      example: file_01M88F3D5F7H9K1M3P5R7T9V1X
    WebhookId:
      name: webhook_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Id"}
      example: whk_crm
    DeliveryId:
      name: delivery_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Id"}
    Namespace:
      name: ns
      in: path
      required: true
      description: The namespace.
      schema: {type: string, pattern: "^[A-Za-z0-9._-]{1,256}$"}
      example: notes
    MemoryKey:
      name: key
      in: path
      required: true
      description: The key within the namespace.
      schema: {type: string, pattern: "^[A-Za-z0-9._-]{1,256}$"}
      example: first
    TenantId:
      name: id
      in: path
      required: true
      description: The tenant's id.
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: tnt_demo
    KeyId:
      name: key_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: key_01JC2Y4H6Q3V8K0ZB5T7M9N1PX
    StackId:
      name: stack_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: stk_acme_node_01
    IssuerId:
      name: issuer_id
      in: path
      required: true
      schema: {type: string, pattern: "^[a-z0-9][a-z0-9-]{0,31}$"}
      example: keycloak
    BackendName:
      name: name
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
      example: openai
    BackupTargetName:
      name: name
      in: path
      required: true
      schema: {type: string, pattern: "^[A-Za-z0-9._-]{1,63}$"}
      example: nightly
    TierName:
      name: tier
      in: path
      required: true
      schema: {type: string, enum: [fast, balanced, premium]}
      example: fast

  schemas:
    # Runs.
    RunStatus:
      type: string
      description: queued → running → completed, failed or canceled; queued → canceled or failed. The last three never change.
      enum: [queued, running, completed, failed, canceled]
    Priority:
      type: string
      description: "Queued runs with a higher priority start first. Default: `normal`."
      enum: [low, normal, high]
    ToolId:
      type: string
      description: "`tool.` and a dotted name."
      maxLength: 128
      pattern: '^tool\.[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$'
      example: tool.echo
    RunCreate:
      type: object
      required: [input]
      properties:
        input:
          type: object
          description: A text or, of type `messages`, a list of messages.
          properties:
            type: {type: string, enum: [text, messages], default: text}
            text: {type: string, maxLength: 262144, description: "Of type `text`: at most 256 KiB; more is 413."}
            messages:
              type: array
              x-agentos-empty: omitted
              description: "Of type `messages`: at most 512 KiB of JSON, the last one the user's or a tool's. There must be one."
              maxItems: 1024
              items: {$ref: "#/components/schemas/InputMessage"}
            tools: {$ref: "#/components/schemas/ClientTools"}
            tool_choice: {type: string, description: "`auto`, `none`, `required`, or a name in `tools`."}
            parameters: {$ref: "#/components/schemas/InputParameters"}
        context: {$ref: "#/components/schemas/RunContext"}
        tooling: {$ref: "#/components/schemas/Tooling"}
        run_options:
          type: object
          description: What is left out is as the agent's `run_defaults` say.
          properties:
            priority:
              type: string
              enum: [low, normal, high]
              x-agentos-default: normal
            timeout_ms: {type: integer, format: int64, minimum: 1, maximum: 86400000, x-agentos-default: 180000, description: "Counts from `created_at`."}
            max_steps: {type: integer, minimum: 1, maximum: 1000, x-agentos-default: 30}
            stream_events: {type: boolean, x-agentos-default: true, description: "Whether pieces of a model's answer are streamed; without them, all else is."}
            max_wait_ms: {type: integer, format: int64, minimum: 0, maximum: 2592000000, description: "How much time waiting for calls may add to `timeout_ms`. If neither of the two is given, nor the agent's `max_wait_ms`, waiting for people may add 24 hours."}
            max_parallel_calls: {type: integer, minimum: 1, maximum: 16, x-agentos-default: 1, description: How many tool calls of one answer may go on at a time.}
            max_hops: {type: integer, minimum: 0, maximum: 3, description: "How many organisations the run and the runs below it may cross. With 2 or more, a partner's agent may subcontract."}
            max_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: What the run and all runs below it may cost.}
            max_tokens: {type: integer, format: int64, minimum: 0, maximum: 1000000000000, description: How many tokens they may use.}
            dry_run: {type: boolean, x-agentos-default: false, description: Only tell what would happen.}
        conversation:
          type: object
          description: Makes the run a turn of a conversation. Its model gets the messages of the runs before.
          required: [id]
          properties:
            id: {type: string, pattern: "^[A-Za-z0-9._-]{0,127}[A-Za-z0-9_-]$", description: The caller chooses it.}
            if_busy:
              type: string
              description: What happens while the conversation has an unfinished run.
              enum: [reject, enqueue, cancel]
              default: reject
        output_schema:
          type: object
          nullable: true
          additionalProperties: true
          description: JSON Schema that the answer has to fit, at most 64 KiB; the agent's when it is left out.
        idempotency_key: {type: string, maxLength: 256, description: "As the header `Idempotency-Key`, which it must equal when both are sent."}
        policy_context:
          type: object
          description: Tightens that of the credential; what would widen it is 403.
          properties:
            data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
            region: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$", description: Run only on nodes of this region.}
            purpose: {type: string, maxLength: 256}
            consent_tags:
              type: array
              nullable: true
              maxItems: 32
              items: {type: string, minLength: 1, maxLength: 256}
    RunContext:
      type: object
      description: What the caller tells of itself; no text in it has control characters.
      properties:
        locale: {type: string, maxLength: 256}
        timezone: {type: string, maxLength: 256}
        channel: {type: string, maxLength: 256}
        user_id: {type: string, maxLength: 256}
        session_id: {type: string, maxLength: 256}
        labels:
          type: object
          x-agentos-empty: omitted
          description: What the run can be found by. A name has 1 to 128 bytes and no `:`.
          maxProperties: 32
          additionalProperties: {type: string, maxLength: 256}
        metadata:
          type: object
          x-agentos-empty: omitted
          description: Anything else, at most 16 KiB as JSON.
          additionalProperties: true
    Tooling:
      type: object
      description: Narrows the agent's tools for this run.
      properties:
        tool_allowlist:
          type: array
          nullable: true
          description: Only these. Left out, there is no further limit; empty, there are no tools.
          maxItems: 128
          items: {$ref: "#/components/schemas/ToolId"}
        tool_denymap:
          type: array
          nullable: true
          description: None of these.
          maxItems: 128
          items: {$ref: "#/components/schemas/ToolId"}
        require_approval:
          type: array
          nullable: true
          description: Calls of these need an approval, beside those of tools that always do.
          default: []
          maxItems: 128
          items: {$ref: "#/components/schemas/ToolId"}
        approve_all:
          type: boolean
          default: false
          description: Calls of all tools need an approval, also in child runs.
    Run:
      type: object
      required:
        - tenant_id
        - agent_id
        - run_id
        - status
        - created_at
        - started_at
        - completed_at
        - deadline
        - cancel_requested_at
        - events_url
        - run_options
        - labels
        - summary
        - output
        - error
        - usage
        - placement
        - correlation_id
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_revision: {type: integer, format: int64, description: 'The revision of the agent by which the latest attempt works, if it is counted and the run is executed here.'}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        status: {$ref: "#/components/schemas/RunStatus"}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        started_at: {$ref: "#/components/schemas/TimeOrNull"}
        completed_at: {$ref: "#/components/schemas/TimeOrNull"}
        deadline: {$ref: "../common.yaml#/components/schemas/Time"}
        cancel_requested_at: {$ref: "#/components/schemas/TimeOrNull"}
        events_url: {type: string, description: "Relative, at this node."}
        run_options: {$ref: "#/components/schemas/RunOptions"}
        labels:
          type: object
          additionalProperties: {type: string}
        input: {$ref: "#/components/schemas/RunInput"}
        context: {$ref: "#/components/schemas/RunContext"}
        tooling: {$ref: "#/components/schemas/Tooling"}
        output_schema:
          type: object
          nullable: true
          x-agentos-null: never-returned
          additionalProperties: true
          description: "That of the create, not in lists."
        policy_context: {$ref: "../common.yaml#/components/schemas/PolicyContext"}
        waiting: {$ref: "#/components/schemas/Waiting"}
        summary: {$ref: "#/components/schemas/RunSummary"}
        output: {$ref: "#/components/schemas/RunOutputOrNull"}
        unrestored_placeholders: {type: integer, minimum: 1, description: "How many placeholders the output has in place of their values. Left out if there are none."}
        error: {$ref: "#/components/schemas/RunErrorOrNull"}
        usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        placement: {$ref: "#/components/schemas/Placement"}
        conversation_id: {$ref: "../common.yaml#/components/schemas/Name"}
        parent_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        replaced_by: {type: string, description: "The run that has replaced this one, because its peer was lost. A cancel applies to that run, and answers with it."}
        replaces: {type: string, description: The run that this one replaces.}
        children:
          type: array
          description: The runs that its calls of agents created, oldest first; not in lists.
          items: {$ref: "#/components/schemas/ChildRun"}
        total_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        receipt_id: {$ref: "../common.yaml#/components/schemas/Id"}
        correlation_id: {type: string, description: Of the request that made it.}
        agent_revisions: {type: array, items: {type: integer, format: int64}, description: "All revisions by which it has worked, in order."}
        candidate: {type: boolean, description: It has its own definition in place of the agent's.}
        principal_id: {type: string, description: "The principal that created it, or the run above it. Tenant members and customers get only their own."}
        principal_name: {type: string, description: "The name of that principal, as its credential gave it. People may choose their names, so show the id beside it."}
        approver_names: {type: object, additionalProperties: {type: string}, description: "Not in lists: the names of those who have resolved its calls, by principal id."}
        trigger_id: {type: string, description: The trigger whose event has started it.}
        retried_by: {type: string, description: The latest run that was created to do its work again.}
        acted: {type: boolean, description: "A call that isn't repeatable has reached its tool, so a retry may repeat its effect. Lists lack it for runs that were stored without it."}
        resume_of: {type: string, description: The run that it continues.}
        conversation_deleted: {type: boolean, description: "In lists, for a turn: whether its conversation has been deleted. A later conversation with the same id doesn't count."}
        input_preview: {type: string, description: "In lists: the first 200 bytes of the input's text."}
        buyer: {type: string, description: "In lists: the organisation, or `prg_local/TENANT`, that has sent the run or its root run."}
        resumed_by: {type: string, description: The run that continues it.}
        replay_of: {type: string, description: The run that it replays.}
    ChildRun:
      type: object
      description: A run that a call of an agent created.
      required: [run_id, agent_id, status, organization, usage, children]
      properties:
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        status: {$ref: "#/components/schemas/RunStatus"}
        organization: {type: string, description: Which executes it.}
        created_at: {type: string, format: date-time}
        completed_at: {type: string, format: date-time, description: Absent until it has ended.}
        usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        waiting: {$ref: "#/components/schemas/Waiting"}
        children: {type: array, items: {$ref: "#/components/schemas/ChildRun"}}
    InputMessage:
      type: object
      required: [role, content]
      properties:
        role: {type: string, enum: [user, assistant, system, tool]}
        content: {type: array, minItems: 1, items: {$ref: "#/components/schemas/InputPart"}, description: Only a tool's message and one with tool calls may have an empty text.}
        tool_calls:
          type: array
          x-agentos-empty: omitted
          items: {$ref: "#/components/schemas/ClientCall"}
          description: Of the assistant.
        tool_call_id: {type: string, description: "Of a tool's message: the call that it answers."}
    ClientTools:
      type: array
      x-agentos-empty: omitted
      description: Tools that the run's creator executes. The run ends with their calls.
      maxItems: 512
      items:
        type: object
        required: [name]
        properties:
          name: {type: string, minLength: 1, maxLength: 128}
          description: {type: string}
          input_schema: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
          strict: {type: boolean}
    ClientCall:
      type: object
      required: [tool_call_id, name, arguments]
      properties:
        tool_call_id: {type: string, minLength: 1, maxLength: 1024}
        name: {type: string, minLength: 1, maxLength: 128}
        arguments: {x-agentos-untyped: any JSON, description: What the tool is to be called with.}
    InputParameters:
      type: object
      description: Settings for each model call of the run. The agent's own take precedence.
      properties:
        temperature: {type: number, minimum: 0, maximum: 2}
        top_p: {type: number, minimum: 0, maximum: 1}
        max_output_tokens: {type: integer, format: int64, minimum: 1}
        stop: {type: array, x-agentos-empty: omitted, maxItems: 16, items: {type: string, maxLength: 256}}
        seed: {type: integer, format: int64}
        reasoning_effort: {type: string, maxLength: 128}
        parallel_tool_calls: {type: boolean}
    InputPart:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [text, image, file]}
        text: {type: string, description: Of a text.}
        file_id: {type: string, minLength: 1, maxLength: 128, pattern: "^[A-Za-z0-9._-]+$", description: "Of an image or a file, in a message of the user or of a tool."}
    RunInput:
      type: object
      description: What it works on; not in lists.
      required: [type, text]
      properties:
        type: {type: string, enum: [text, messages]}
        text: {type: string, description: "Of messages: that of the user's last one."}
        messages: {type: array, items: {$ref: "#/components/schemas/InputMessage"}}
        tools: {$ref: "#/components/schemas/ClientTools"}
        tool_choice: {type: string, description: "`auto`, `none`, `required`, or a name in `tools`."}
        parameters: {$ref: "#/components/schemas/InputParameters"}
    RunOptions:
      type: object
      required: [priority, timeout_ms, max_steps, stream_events, dry_run]
      properties:
        priority: {$ref: "#/components/schemas/Priority"}
        timeout_ms: {type: integer, format: int64, minimum: 1}
        max_steps: {type: integer, minimum: 1}
        stream_events: {type: boolean}
        max_wait_ms: {type: integer, format: int64, minimum: 0}
        max_parallel_calls: {type: integer, minimum: 1, maximum: 16}
        max_hops: {type: integer, minimum: 0, maximum: 3}
        max_cost_usd: {type: number, minimum: 0, maximum: 1000000}
        max_tokens: {type: integer, format: int64, minimum: 0, maximum: 1000000000000}
        dry_run: {type: boolean}
    CallNeeds:
      type: string
      enum: [approval, answer, timer, result, run]
    Call:
      type: object
      description: A tool call whose outcome comes from outside.
      required: [tool_call_id, tool_id, needs, run_id, agent_id, input, requested_at]
      properties:
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_id: {type: string}
        needs: {$ref: "#/components/schemas/CallNeeds"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        input: {x-agentos-untyped: any JSON, description: What the tool is to be called with.}
        requested_at: {$ref: "../common.yaml#/components/schemas/Time"}
        until: {type: string, format: date-time, pattern: "Z$", description: When it ends by itself.}
        deadline: {type: string, format: date-time, pattern: "Z$", description: "In lists: when any outcome comes too late, since the call or its run has ended."}
        requested_by:
          type: object
          description: "In lists: who created the run, or the topmost run above it."
          required: [organization, principal_id]
          properties:
            organization: {type: string, description: "The peer that forwarded the run, or this organisation."}
            principal_id: {type: string, description: "Of a peer's run: with `@` and the peer's trust domain."}
            principal_name: {type: string, description: "The name of that principal, if it has one. Peers send none."}
            user_id: {type: string, description: "From the run's `context`, as its creator states it."}
        first: {type: boolean, description: "In lists with `run_id`: no other approval, or no other question, has had its outcome in that run or below it."}
        child_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        separate_approver: {type: boolean, description: The requester may not approve the call.}
        editable: {type: boolean, description: "In lists: an approval may replace the input."}
        refused: {$ref: "#/components/schemas/CallError"}
        resolved:
          type: object
          description: The outcome; not in lists.
          required: [by, at]
          properties:
            by: {type: string, description: The principal who gave it.}
            at: {$ref: "../common.yaml#/components/schemas/Time"}
            decision: {type: string, enum: [approve, deny]}
            reason: {type: string}
            input: {x-agentos-untyped: any JSON, description: "Of an approval: the input as the approver has edited it."}
            output: {x-agentos-untyped: any JSON, description: "Of an answer: what was answered."}
            error: {$ref: "#/components/schemas/CallError"}
    CallError:
      type: object
      required: [message]
      properties:
        code: {type: string, maxLength: 128, pattern: "^[a-z0-9_]*$"}
        message: {type: string, minLength: 1, maxLength: 4096}
    CallList:
      type: object
      required: [calls, next_cursor, tenant_id, correlation_id]
      properties:
        calls: {type: array, items: {$ref: "#/components/schemas/Call"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    CallAnswer:
      type: object
      required: [call, tenant_id, correlation_id]
      properties:
        call: {$ref: "#/components/schemas/Call"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    CallResolve:
      type: object
      required: [resolve]
      properties:
        resolve:
          type: object
          description: Exactly one of `decision`, `output` and `error`.
          properties:
            decision: {type: string, enum: [approve, deny]}
            reason: {type: string, maxLength: 4096, description: "With a decision: why."}
            input: {x-agentos-untyped: any JSON, description: "With `approve`: replaces the call's whole input. It has to fit the tool's schema; at most 128 KiB."}
            output: {x-agentos-untyped: any JSON, description: "Any JSON, at most 256 KiB."}
            error: {$ref: "#/components/schemas/CallError"}
            session_lost: {type: boolean, description: "From a tool worker: the call was made in a new session, because the run's former one is gone."}
            images:
              type: array
              x-agentos-empty: omitted
              items: {type: string, format: byte}
              description: "From a tool worker: the images that `output` describes."
    WaitingCall:
      type: object
      required: [tool_call_id, tool_id, needs]
      properties:
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_id: {type: string}
        needs: {$ref: "#/components/schemas/CallNeeds"}
        until: {type: string, format: date-time, pattern: "Z$", description: When it ends by itself.}
        child_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        peer: {type: string, description: "The organisation that gives the outcome, if another one does."}
        parent_call_id: {type: string, description: "In events, of a call of a run below this one: the call that leads there."}
        input: {x-agentos-untyped: any JSON, description: "In events: what the tool's server asks, or the input of a call below."}
        separate_approver: {type: boolean, description: "In events: the requester may not approve the call."}
    Waiting:
      type: object
      description: What a run that has not ended waits for before it goes on; left out when it waits for nothing.
      required: [for]
      properties:
        for: {type: string, enum: [worker, quota, model, peer, call, conversation]}
        run_id: {type: string, description: "Of a conversation: its unfinished run."}
        calls: {type: array, items: {$ref: "#/components/schemas/WaitingCall"}, description: "Of calls: those that have no outcome yet."}
        deadline: {type: string, format: date-time, pattern: "Z$", description: "Of calls: when the run ends at the latest, if that is known."}
        limit: {type: string, description: "Of a quota: which one."}
        region: {type: string, description: "Of a worker: the region that the run is bound to."}
        peer: {type: string, description: "Of a peer: its organisation."}
        until: {type: string, format: date-time, pattern: "Z$", description: "When it goes on, if that is known."}
    RunContextAnswer:
      type: object
      required: [context, tenant_id, correlation_id]
      properties:
        context:
          type: object
          required: [messages]
          properties:
            messages: {type: array, items: {$ref: "#/components/schemas/RunMessage"}}
            history_dropped: {type: integer, format: int64, minimum: 1, description: How many of the oldest runs of the conversation are left out.}
            left_out:
              type: object
              description: What the model didn't get of the other runs.
              properties:
                messages: {type: integer, minimum: 1, description: Messages that are left out at the beginning of the oldest run.}
                tool_calls: {type: integer, minimum: 1, description: Tool calls that are left out with their results.}
                shortened: {type: integer, minimum: 1, description: Messages whose text or arguments are cut.}
                refused: {type: integer, minimum: 1, description: Messages whose text or files are replaced by a note.}
                summarized: {type: boolean, description: The first message is a summary of what is left out.}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RunMessage:
      type: object
      required: [role, content]
      properties:
        role: {type: string, enum: [user, assistant, tool]}
        content: {type: string}
        files:
          type: array
          description: The images and files that come with the content.
          items:
            type: object
            required: [file_id]
            properties:
              file_id: {$ref: "../common.yaml#/components/schemas/Id"}
        name: {type: string, description: "Of a tool's message: the tool's name, as models see it."}
        tool_call_id: {type: string, description: "Of a tool's message: the call that it answers."}
        tool_calls:
          type: array
          items:
            type: object
            required: [tool_call_id, name, arguments]
            properties:
              tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
              tool_id: {type: string}
              name: {type: string}
              arguments: {type: object, additionalProperties: true}
    RunSummary:
      type: object
      required: [steps_total, tool_calls_total, model_calls_total]
      properties:
        steps_total: {type: integer, minimum: 0}
        tool_calls_total: {type: integer, minimum: 0}
        model_calls_total: {type: integer, minimum: 0}
    RunOutput:
      type: object
      required: [type, text]
      properties:
        type: {type: string, enum: [text, json]}
        text: {type: string}
        value: {x-agentos-untyped: any JSON, description: "The output of type `json` itself, which fits the run's `output_schema`."}
        tool_calls: {type: array, items: {$ref: "#/components/schemas/ClientCall"}, description: The calls of the client's tools with which the run has ended.}
        artifacts: {type: array, items: {type: object, additionalProperties: true}, description: "The files that it has produced, each with `file_id`, `name`, `media_type`, `bytes` and `sha256`."}
        truncated: {type: boolean, description: "The text was longer than 256 KiB, or the model reached its output limit."}
    RunOutputOrNull:
      type: object
      nullable: true
      description: Of a completed run; else null.
      required: [type, text]
      properties:
        type: {type: string, enum: [text, json]}
        text: {type: string}
        value: {x-agentos-untyped: any JSON, description: "The output of type `json` itself, which fits the run's `output_schema`."}
        tool_calls: {type: array, items: {$ref: "#/components/schemas/ClientCall"}, description: The calls of the client's tools with which the run has ended.}
        artifacts: {type: array, items: {$ref: "#/components/schemas/RunArtifact"}, description: "The files that it has produced, each with `file_id`, `name`, `media_type`, `bytes` and `sha256`."}
        truncated: {type: boolean, description: "The text was longer than 256 KiB, or the model reached its output limit."}
    RunArtifact: {type: object, additionalProperties: true}
    RunFailureDetails: {type: object, additionalProperties: true}
    RunError:
      type: object
      required: [code, message, retryable, details]
      properties:
        code: {$ref: "../common.yaml#/components/schemas/ErrorCode"}
        message: {type: string}
        retryable: {type: boolean}
        details: {type: object, additionalProperties: true}
    KeptPlaceholder:
      type: object
      description: Present if a text or the arguments of a call have placeholders instead of values.
      properties:
        type: {type: string, description: The built-in type of one of them.}
        whole: {type: boolean, description: A string has nothing but a placeholder.}
        given: {type: boolean, description: "Each is an exact copy of one that the run's caller has sent, and can restore."}
    RestoredValues:
      type: array
      description: The values that a reversible ruleset has put in place of their placeholders. Absent when there are none.
      items:
        type: object
        required: [placeholder, value]
        properties:
          placeholder: {type: string}
          value: {type: string}
          type: {type: string, description: "The value's built-in type. Absent if a custom rule or a second type applies to the value."}
    RunErrorOrNull:
      type: object
      nullable: true
      description: Why a failed run failed; else null.
      required: [code, message, retryable, details]
      properties:
        code: {$ref: "../common.yaml#/components/schemas/ErrorCode"}
        message: {type: string}
        retryable: {type: boolean}
        details: {$ref: "#/components/schemas/RunFailureDetails"}
    Placement:
      type: object
      description: Where it runs.
      required: [stack_id, organization]
      properties:
        stack_id: {type: string, description: The node that works on it; empty while a peer has yet to choose one.}
        organization: {type: string}
        redacted_by: {type: string, description: "In the phases `offered` and `accepted`: the ruleset that redacted what the peer was sent; empty if it was sent unredacted."}
        priced: {type: boolean, description: "The run has the price of an offer, which is then its cost."}
        path:
          type: array
          description: The organisations of a run that a partner has passed on. The last one executes it.
          items:
            type: object
            required: [organization, stack_id]
            properties:
              organization: {type: string}
              stack_id: {type: string}
        forwarded_from: {type: string, description: The organisation that forwarded it here.}
        route_id: {type: string, description: "The route that has placed it, at a peer or in this cluster."}
        passed_over:
          type: array
          description: The targets that the route prefers, and that were passed over or left. The organisation that a run came from doesn't get them.
          items:
            type: object
            required: [organization, code, message, sent]
            properties:
              organization: {type: string}
              seller_tenant_id: {type: string, description: Set if the target is another tenant of this cluster.}
              code: {type: string, description: "Why, such as `price_changed` or `unreachable`. More codes may come."}
              message: {type: string}
              sent: {type: boolean, description: "The target was sent the run's input, or may have been."}
        phase: {type: string, enum: [held, offered, accepted], description: "How far the forwarding has come: not yet asked, asked, taken."}
        last_refusal:
          type: object
          description: Why the peer that was asked last did not take it.
          required: [organization, stack_id, code, message]
          properties:
            organization: {type: string}
            stack_id: {type: string}
            code: {$ref: "../common.yaml#/components/schemas/ErrorCode"}
            message: {type: string}
            reason: {type: string, description: "`file_quota` if the run's files don't fit the peer's quota; `price_changed`, `schema_changed` or `terms_not_accepted` if the terms of an offer are why; `ledger_stopped` or `not_countersigned` if the peer takes no priced runs because of their receipts; `unreachable` if it could not be reached."}
            permanent: {type: boolean, description: Asking it again would not help.}
            unsent: {type: boolean, description: It has certainly got no byte of the run.}
            resets_at: {$ref: "../common.yaml#/components/schemas/Time"}
        late_result:
          type: object
          description: What a peer that was given up as lost had made of the run. It does not count.
          required: [status, completed_at, remote_run_id]
          properties:
            status: {type: string, enum: [completed, failed, canceled]}
            completed_at: {$ref: "../common.yaml#/components/schemas/Time"}
            remote_run_id: {type: string}
        superseded: {type: boolean, enum: [true], description: "Of a run that was forwarded here: its origin has not taken the end that it has here."}
    RunAnswer:
      type: object
      required: [run, tenant_id, correlation_id]
      properties:
        run: {$ref: "#/components/schemas/Run"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RunList:
      type: object
      required: [runs, next_cursor, tenant_id, correlation_id]
      properties:
        runs: {type: array, items: {$ref: "#/components/schemas/Run"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RouteStatsAnswer:
      type: object
      required: [route_stats, tenant_id, correlation_id]
      properties:
        route_stats:
          type: array
          items:
            type: object
            required: [route_id, runs, targets]
            properties:
              route_id: {type: string, nullable: true, description: Null for the runs that went to peers without a route.}
              agent_id: {type: string, description: The agent that the route matches; absent if it matches every agent.}
              runs: {type: integer, minimum: 0, maximum: 200, description: The number of runs that the figures cover.}
              targets: {type: array, items: {$ref: "#/components/schemas/TargetStats"}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TargetStats:
      type: object
      required: [name, states, runs, share, completed, failed, canceled, p50_ms, p95_ms]
      properties:
        name: {type: string, description: "`local`, `ORG`, `NODE` or `ORG/NODE`."}
        organization: {type: string, description: Set if the target is a peer.}
        verdict: {$ref: "../common.yaml#/components/schemas/TargetVerdict"}
        states:
          type: array
          items: {type: string}
          description: "`healthy`, or those that apply of `unreachable`, `ineligible`, `avoided`, `unavailable` and `failing`. More may come."
        runs: {type: integer, minimum: 0, description: Includes unfinished runs.}
        share: {type: number, minimum: 0, maximum: 1, description: The target's fraction of the route's runs.}
        completed: {type: integer, minimum: 0}
        failed: {type: integer, minimum: 0, description: Includes runs that were replaced.}
        canceled: {type: integer, minimum: 0}
        p50_ms: {type: integer, format: int64, minimum: 0, description: The median duration of the completed runs.}
        p95_ms: {type: integer, format: int64, minimum: 0, description: The 95th percentile of that duration.}
        cost_usd: {type: number, minimum: 0, description: "The cost of the runs, with their child runs. Needs the scope `tenants:admin`."}
    RunStatsAnswer:
      type: object
      required: [run_stats, tenant_id, correlation_id]
      properties:
        run_stats:
          type: object
          required: [from, queued, running, completed, failed, canceled, count_limit, latency]
          properties:
            from: {type: string, format: date-time}
            queued: {type: integer, minimum: 0, description: Whenever they were created.}
            running: {type: integer, minimum: 0, description: "Whenever they were created, including those that wait."}
            completed: {type: integer, minimum: 0}
            failed: {type: integer, minimum: 0}
            canceled: {type: integer, minimum: 0}
            count_limit: {type: integer, minimum: 1, description: The number at which each count stops.}
            latency:
              type: object
              description: The time from creation to completion of the newest completed runs.
              required: [runs, p50_ms, p95_ms]
              properties:
                runs: {type: integer, minimum: 0, description: How many runs were measured.}
                p50_ms: {type: integer, format: int64, minimum: 0}
                p95_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TrendSum:
      type: object
      description: The figures of a period, an agent or a buyer.
      required: [completed, failed, canceled, p50_ms, p95_ms]
      properties:
        start: {type: string, format: date-time, description: The start of a period.}
        id: {type: string, description: "An agent or a buyer. Absent for model calls without an agent, and for the tenant's own use."}
        completed: {type: integer, format: int64, minimum: 0}
        failed: {type: integer, format: int64, minimum: 0}
        canceled: {type: integer, format: int64, minimum: 0}
        p50_ms: {type: integer, format: int64, minimum: 0, description: "The median time from creation to completion, within 10 %."}
        p95_ms: {type: integer, format: int64, minimum: 0}
        cost_usd: {type: number, description: "Absent if zero, for hours, and without the scope `tenants:admin`."}
        revenue_usd: {type: number, description: Absent like the cost.}
    Trends:
      type: object
      description: Ended runs over time, and for the 20 largest agents and buyers.
      required: [window, total, series, agents, buyers]
      properties:
        window: {type: string, enum: [hour, day]}
        total: {$ref: "#/components/schemas/TrendSum"}
        series: {type: array, items: {$ref: "#/components/schemas/TrendSum"}}
        agents: {type: array, items: {$ref: "#/components/schemas/TrendSum"}}
        buyers: {type: array, items: {$ref: "#/components/schemas/TrendSum"}}
        owed_usd: {type: number, description: "What was bought from other organisations in the period. Needs `tenants:admin`, and no filter."}
    TrendsAnswer:
      type: object
      required: [trends, tenant_id, correlation_id]
      properties:
        trends: {$ref: "#/components/schemas/Trends"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    NodeLoad:
      type: object
      required: [stack_id, workers, running, forwarded]
      properties:
        stack_id: {type: string}
        workers: {type: integer, minimum: 0, description: How many runs it can execute at once.}
        running: {type: integer, minimum: 0}
        forwarded: {type: integer, minimum: 0, description: The runs that it follows at their sellers.}
    ClusterActivity:
      type: object
      required: [trends, queued, nodes, has_agents, has_backends]
      properties:
        trends: {$ref: "#/components/schemas/Trends"}
        queued: {type: integer, format: int64, minimum: 0, description: The runs that wait for a worker.}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodeLoad"}}
        has_backends: {type: boolean, description: There is a model backend besides the built-in one.}
        has_agents: {type: boolean, description: "False if there are at most 20 tenants, and none has an agent."}
    ClusterActivityAnswer:
      type: object
      required: [activity, tenant_id, correlation_id]
      properties:
        activity: {$ref: "#/components/schemas/ClusterActivity"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    DryRunAnswer:
      type: object
      x-agentos-example: examples/runs-create-dry-run.response.json
      required: [dry_run, tenant_id, correlation_id]
      properties:
        dry_run: {$ref: "#/components/schemas/DryRun"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        warnings: {type: array, items: {type: string}, description: "Present if the ruleset in `redact` redacts nothing."}
        non_redacting_rulesets: {$ref: "../common.yaml#/components/schemas/NonRedactingRulesets"}
        correlation_id: {type: string}
    DryRun:
      type: object
      required: [decision, candidates, policy_outcome, quotas]
      properties:
        decision:
          type: object
          required: [target, route_id]
          properties:
            target: {type: string, description: "The stack_id of the node that would be asked first; empty when no place is left, and the candidates say why."}
            route_id: {type: string, nullable: true}
        redact: {type: string, description: The ruleset that would redact what is sent to another organisation; absent if none.}
        candidates:
          type: array
          items:
            type: object
            required: [stack_id, organization, chosen, reasons]
            properties:
              stack_id: {type: string}
              organization: {type: string}
              chosen: {type: boolean}
              verdict: {$ref: "../common.yaml#/components/schemas/TargetVerdict"}
              reasons:
                type: array
                items:
                  type: object
                  required: [check, ok, detail]
                  properties:
                    check: {type: string}
                    ok: {type: boolean}
                    detail: {type: string}
        policy_outcome: {$ref: "#/components/schemas/PolicyOutcomeOrNull"}
        quotas:
          type: array
          items:
            type: object
            required: [name, limit, used, ok]
            properties:
              name: {type: string}
              limit: {type: number, nullable: true, description: null is unlimited.}
              used: {type: number, minimum: 0}
              ok: {type: boolean, description: One more fits.}
    PolicyOutcomeOrNull:
      type: object
      nullable: true
      description: null where no policy was asked.
      required: [decision, reasons, redactions]
      properties:
        decision: {type: string, enum: [allowed, blocked, redacted]}
        reasons: {type: array, items: {type: string}}
        redactions: {type: array, items: {$ref: "../common.yaml#/components/schemas/Redaction"}}
    TimeOrNull:
      type: string
      format: date-time
      nullable: true
      pattern: "Z$"
      example: "2026-11-25T08:00:00Z"
    ReceiptAnswer:
      type: object
      required: [receipt, signatures, proof, tenant_id, correlation_id]
      properties:
        receipt:
          type: object
          required:
            - receipt_id
            - run_id
            - tenant_id
            - origin
            - executor
            - agent_id
            - input_sha256
            - output_sha256
            - events_sha256
            - usage
            - cost_usd
            - started_at
            - completed_at
            - status
          properties:
            receipt_id: {$ref: "../common.yaml#/components/schemas/Id"}
            run_id: {$ref: "../common.yaml#/components/schemas/Id"}
            tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
            origin: {type: string, description: The trust domain that forwarded the run.}
            executor: {type: string, description: The trust domain that ran it.}
            agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
            input_sha256: {type: string, pattern: "^[0-9a-f]{64}$"}
            output_sha256: {type: string, pattern: "^[0-9a-f]{64}$"}
            events_sha256: {type: string, pattern: "^[0-9a-f]{64}$"}
            usage: {$ref: "../common.yaml#/components/schemas/Usage"}
            cost_usd: {type: number, minimum: 0}
            started_at: {$ref: "../common.yaml#/components/schemas/Time"}
            completed_at: {$ref: "../common.yaml#/components/schemas/Time"}
            status: {type: string, enum: [completed, failed, canceled]}
            state: {type: string, enum: [agreed, disputed, unsettled, void], description: It is unsettled until the origin has countersigned.}
            dispute: {type: string, description: Why the origin disputes the line.}
            single_signer: {type: boolean, description: The seller's organisation has made both signatures.}
            adjusted: {type: boolean, description: The cost is what both sides have agreed on after a dispute.}
            prev: {type: string, description: Not sent. The head in the proof has the hash of the page before.}
        signatures:
          type: array
          description: The executor's signature of the page, then the origin's. They repeat those of the proof.
          items:
            type: object
            required: [trust_domain, kid, alg, sig]
            properties:
              trust_domain: {type: string}
              kid: {type: string}
              alg: {type: string}
              sig: {type: string}
        proof: {$ref: "../common.yaml#/components/schemas/ReceiptProof"}
        content:
          type: object
          description: What the hashes of input and output are of.
          required: [salt, output]
          properties:
            salt: {type: string, format: byte}
            input: {type: string, description: Absent at the origin if earlier turns of its conversation have been deleted or if another release has redacted it differently.}
            output: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Events.
    EventFrame:
      description: "What a `data:` line of the stream holds."
      x-agentos-example: [examples/event-envelope.json, examples/event-delta.json, examples/event-gap.json]
      oneOf:
        - $ref: "#/components/schemas/EventEnvelope"
        - $ref: "#/components/schemas/GapEnvelope"
    GapEnvelope:
      type: object
      description: "In a frame `event: agentos.gap`."
      required: [gap]
      properties:
        gap: {$ref: "#/components/schemas/Gap"}
    Gap:
      type: object
      description: Events that are no longer to be had.
      required: [run_id, from_sequence, to_sequence, reason]
      properties:
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        from_sequence: {type: integer, format: int64, minimum: 1}
        to_sequence: {type: integer, format: int64, minimum: 1}
        reason: {type: string, enum: [retention, backlog]}
    EventEnvelope:
      type: object
      required: [event]
      properties:
        event:
          oneOf:
            - $ref: "#/components/schemas/RunCreatedEvent"
            - $ref: "#/components/schemas/RunStartedEvent"
            - $ref: "#/components/schemas/StepStartedEvent"
            - $ref: "#/components/schemas/StepCompletedEvent"
            - $ref: "#/components/schemas/ToolCallRequestedEvent"
            - $ref: "#/components/schemas/ToolCallCompletedEvent"
            - $ref: "#/components/schemas/ToolCallDecidedEvent"
            - $ref: "#/components/schemas/ToolCallAnsweredEvent"
            - $ref: "#/components/schemas/RunWaitingEvent"
            - $ref: "#/components/schemas/ModelRequestedEvent"
            - $ref: "#/components/schemas/ModelDeltaEvent"
            - $ref: "#/components/schemas/ModelCompletedEvent"
            - $ref: "#/components/schemas/RunForwardedEvent"
            - $ref: "#/components/schemas/RunExtendedEvent"
            - $ref: "#/components/schemas/CancelRequestedEvent"
            - $ref: "#/components/schemas/RunCompletedEvent"
            - $ref: "#/components/schemas/RunFailedEvent"
            - $ref: "#/components/schemas/RunCanceledEvent"
          discriminator:
            propertyName: type
            mapping:
              agentos.run.created: "#/components/schemas/RunCreatedEvent"
              agentos.run.started: "#/components/schemas/RunStartedEvent"
              agentos.run.step.started: "#/components/schemas/StepStartedEvent"
              agentos.run.step.completed: "#/components/schemas/StepCompletedEvent"
              agentos.tool.call.requested: "#/components/schemas/ToolCallRequestedEvent"
              agentos.tool.call.completed: "#/components/schemas/ToolCallCompletedEvent"
              agentos.tool.call.decided: "#/components/schemas/ToolCallDecidedEvent"
              agentos.tool.call.answered: "#/components/schemas/ToolCallAnsweredEvent"
              agentos.run.waiting: "#/components/schemas/RunWaitingEvent"
              agentos.model.requested: "#/components/schemas/ModelRequestedEvent"
              agentos.model.delta: "#/components/schemas/ModelDeltaEvent"
              agentos.model.completed: "#/components/schemas/ModelCompletedEvent"
              agentos.run.forwarded: "#/components/schemas/RunForwardedEvent"
              agentos.run.extended: "#/components/schemas/RunExtendedEvent"
              agentos.run.cancel_requested: "#/components/schemas/CancelRequestedEvent"
              agentos.run.completed: "#/components/schemas/RunCompletedEvent"
              agentos.run.failed: "#/components/schemas/RunFailedEvent"
              agentos.run.canceled: "#/components/schemas/RunCanceledEvent"
    EventTrace:
      type: object
      required: [traceparent, span_id]
      properties:
        traceparent: {type: string, description: "W3C Trace Context; the run's."}
        span_id: {type: string, description: 16 hex digits.}
    RunCreatedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.created]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunCreatedPayload"}
    RunStartedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.started]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunStartedPayload"}
    StepStartedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.step.started]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/StepStartedPayload"}
    StepCompletedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.step.completed]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/StepCompletedPayload"}
    ToolCallRequestedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.tool.call.requested]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ToolCallRequestedPayload"}
    ToolCallCompletedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.tool.call.completed]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ToolCallCompletedPayload"}
    ToolCallDecidedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.tool.call.decided]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ToolCallDecidedPayload"}
    ToolCallAnsweredEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.tool.call.answered]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ToolCallAnsweredPayload"}
    RunWaitingEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.waiting]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunWaitingPayload"}
    ModelRequestedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.model.requested]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ModelRequestedPayload"}
    ModelDeltaEvent:
      type: object
      description: A piece of a model's answer on its way. It has no place in the journal, and so no `event_id`.
      required: [sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        sequence: {type: integer, format: int64, nullable: true, description: Always null.}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.model.delta]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ModelDeltaPayload"}
    ModelCompletedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.model.completed]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/ModelCompletedPayload"}
    RunForwardedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.forwarded]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunForwardedPayload"}
    RunExtendedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.extended]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunExtendedPayload"}
    CancelRequestedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.cancel_requested]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/CancelRequestedPayload"}
    RunCompletedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.completed]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunCompletedPayload"}
    RunFailedEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.failed]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunFailedPayload"}
    RunCanceledEvent:
      type: object
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, step_id, trace, payload]
      properties:
        event_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: "Its place in the run, without gaps."}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        type: {type: string, enum: [agentos.run.canceled]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        step_id: {type: string, nullable: true}
        trace: {$ref: "#/components/schemas/EventTrace"}
        payload: {$ref: "#/components/schemas/RunCanceledPayload"}
    # Payloads of events.
    Withheld:
      type: boolean
      description: True if the organisation that executes the run has left its own work out of this payload.
    RunCreatedPayload:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [queued]}
    RunStartedPayload:
      type: object
      required: [status, stack_id, attempt]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        status: {type: string, enum: [running]}
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        attempt: {type: integer, format: int64, minimum: 1, description: How often a worker has begun it.}
        moved: {type: boolean, description: "The former attempt has left a member that couldn't reach the model or a tool."}
        agent_revision: {type: integer, format: int64, minimum: 1, description: The revision of the agent by which this attempt works.}
        tools_omitted:
          type: array
          description: The tools that the agent or the request names and that the run can't call.
          items: {$ref: "#/components/schemas/ToolOmission"}
        history_dropped: {type: integer, format: int64, minimum: 1, description: How many of the oldest runs of the conversation its model doesn't get.}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
    ToolOmission:
      type: object
      required: [tool_id, reason]
      properties:
        tool_id: {type: string}
        reason:
          type: string
          enum: [unknown, not_entitled, not_allowed, not_of_agent, unsupported, policy]
          description: >-
            There is no such tool, the tenant may not use it, the request's `tooling` excludes it, the request allows it and the
            agent doesn't have it, the run can't wait for its calls, or its data class or region excludes an outside agent.
    StepStartedPayload:
      type: object
      required: [step_kind, name]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        step_kind: {type: string, enum: [plan, model, tool]}
        name: {type: string, description: "The model's reference, or the tool's id."}
        message: {type: string}
    StepCompletedPayload:
      type: object
      required: [status, duration_ms]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        status: {type: string, enum: [ok, error]}
        duration_ms: {type: integer, format: int64, minimum: 0}
    ToolCallRequestedPayload:
      type: object
      required: [tool_call_id, tool_id, input, timeout_ms]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_id: {type: string}
        input: {x-agentos-untyped: any JSON, description: "Any JSON, null too."}
        timeout_ms: {type: integer, format: int64, minimum: 0}
        child_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        auto_approved: {type: boolean, description: "The tool's `auto_approve` has approved the call."}
        calls_agent: {type: boolean, description: Stands for `child_run_id` in a withheld journal.}
        price_usd: {type: number, minimum: 0, description: What is reserved for the call of an outside agent.}
    ToolCallCompletedPayload:
      type: object
      required: [tool_call_id, tool_id, status, output, duration_ms, error]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_id: {type: string}
        status: {type: string, enum: [ok, error, timeout, denied]}
        output: {x-agentos-untyped: any JSON, description: Any JSON; null when there is none.}
        truncated: {type: boolean, description: The output was longer than 256 KiB; here is its beginning.}
        acted: {type: boolean, description: "The call isn't repeatable, and has reached its tool."}
        session_lost: {type: boolean, description: "The call was made in a new session with its MCP server, because the run's former one is gone."}
        images:
          type: array
          description: Files with the images that the output describes. They are deleted when the run ends.
          items:
            type: object
            required: [file_id]
            properties:
              file_id: {$ref: "../common.yaml#/components/schemas/Id"}
              media_type: {type: string}
              bytes: {type: integer, format: int64}
        duration_ms: {type: integer, format: int64, minimum: 0}
        error: {$ref: "#/components/schemas/RunErrorOrNull"}
        by: {type: string, description: Who gave the outcome when it came from outside.}
    ToolCallDecidedPayload:
      type: object
      required: [tool_call_id, decision, by, reason]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        decision: {type: string, enum: [approve, deny]}
        by: {type: string, description: The principal who decided.}
        input: {x-agentos-untyped: any JSON, description: "The input with which the call is made, if the approver has edited it."}
        reason: {type: string, nullable: true}
    ToolCallAnsweredPayload:
      type: object
      required: [tool_call_id, by, output]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        by: {type: string, description: The principal who answered.}
        output: {x-agentos-untyped: any JSON, description: "The answer, any JSON value. The call goes on with it."}
    RunWaitingPayload:
      type: object
      required: [calls]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        calls: {type: array, items: {$ref: "#/components/schemas/WaitingCall"}}
        deadline: {type: string, format: date-time, pattern: "Z$", description: "Of a run from another organisation: when it ends at the latest."}
        unrestored_placeholders: {type: integer, minimum: 1, description: "How many placeholders the inputs of the calls have in place of their values. Left out if there are none."}
    ModelRequestedPayload:
      type: object
      required: [model_ref, operation, requirements, input_summary]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        model_ref: {type: string}
        operation: {type: string, enum: [chat, embed]}
        requirements:
          type: object
          required: [max_latency_ms, max_cost_usd]
          properties:
            max_latency_ms: {type: integer, format: int64, nullable: true}
            max_cost_usd: {type: number, nullable: true}
        purpose: {type: string, description: "`summary` for a call that summarises what is trimmed from the context."}
        correction: {type: string, description: What the model is told about its previous answer that didn't fit the output schema.}
        input_summary:
          type: object
          required: [messages, has_tools]
          properties:
            messages: {type: integer, minimum: 0}
            has_tools: {type: boolean}
    ModelDeltaPayload:
      type: object
      required: [model_ref, text]
      properties:
        model_ref: {type: string}
        text: {type: string, description: What comes after the pieces before.}
        offset: {type: integer, minimum: 0, description: "The number of UTF-8 bytes of the model call's text before `text`. A peer may omit it."}
    ModelCompletedPayload:
      type: object
      required: [model_ref, operation, status, usage, latency_ms, policy_outcome, route, output, error]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        model_ref: {type: string}
        operation: {type: string, enum: [chat, embed]}
        status: {type: string, enum: [ok, error]}
        usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        policy_outcome: {$ref: "#/components/schemas/PolicyOutcomeOrNull"}
        route:
          type: object
          nullable: true
          description: Who answered; null when nobody was asked.
          required: [backend, model, node, fallback_used]
          properties:
            backend: {type: string}
            model: {type: string}
            node: {type: string}
            fallback_used: {type: boolean}
            ignored_fields: {type: array, items: {type: string}, description: "The parameters that the model did not get; `tools` if it can't call tools."}
            attempts:
              type: array
              description: Tries that did not give the answer.
              items:
                type: object
                required: [backend, model, code]
                properties:
                  backend: {type: string}
                  model: {type: string}
                  code: {type: string}
        output:
          type: object
          nullable: true
          description: The answer; null when there is none.
          required: [type, message, tool_calls]
          properties:
            type: {type: string, enum: [chat]}
            message:
              type: object
              required: [role, content]
              properties:
                role: {type: string}
                content: {type: string}
                restored: {$ref: "#/components/schemas/RestoredValues"}
                placeholder: {$ref: "#/components/schemas/KeptPlaceholder"}
            tool_calls:
              type: array
              items:
                type: object
                required: [tool_call_id, tool_id, name, arguments]
                properties:
                  tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
                  tool_id: {type: string}
                  name: {type: string, description: As models see the tool.}
                  arguments: {x-agentos-untyped: any JSON, description: Any JSON; null when they could not be used.}
                  unfit: {type: string, description: Why they could not be used.}
                  placeholder: {$ref: "#/components/schemas/KeptPlaceholder"}
                  restored: {$ref: "#/components/schemas/RestoredValues"}
        truncated: {type: boolean, description: "The answer was longer than 256 KiB, or reached its output limit; here is its beginning."}
        error: {$ref: "#/components/schemas/RunErrorOrNull"}
        retry_in_ms: {type: integer, format: int64, minimum: 0, description: The model is asked again after so long.}
        streamed_text: {type: boolean, description: "In a partner's run: the call's deltas had more than white space."}
        summary: {type: string, description: "The answer of a call with the purpose `summary`, which has no `output`."}
        summary_restored: {$ref: "#/components/schemas/RestoredValues"}
        context: {type: object, additionalProperties: true, description: Where the history was trimmed for this call. Its members are the node's own; read the run's context instead.}
        lost: {type: boolean, description: "Its worker was lost, so nobody knows what the model said."}
    RunExtendedPayload:
      type: object
      required: [timeout_ms]
      properties:
        timeout_ms: {type: integer, format: int64, description: "How long the executor lets the run take, from this event on."}
        withheld: {type: boolean}
    RunForwardedPayload:
      type: object
      required: [stack_id, organization, route_id, remote_run_id]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        stack_id: {type: string}
        organization: {type: string}
        route_id: {type: string}
        remote_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        redacted_by: {type: string, description: "The ruleset that redacted the request; empty if it was sent unredacted, and absent if that is not recorded."}
        hop: {type: integer, minimum: 1, description: "Of a run that is passed on: which border it crosses."}
        approvals_elsewhere: {type: boolean, description: "With `hop`: the grant for this border lacks `calls:approve`."}
        moved: {type: boolean, description: "The route keeps conversations at their executors, but this turn goes to another one than the last."}
    CancelRequestedPayload:
      type: object
      required: [by]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        by: {type: string, nullable: true, description: Who asked.}
    RunCompletedPayload:
      type: object
      required: [status, output]
      properties:
        acted: {type: boolean, description: "Of a peer's run: it has had an effect."}
        withheld: {$ref: "#/components/schemas/Withheld"}
        status: {type: string, enum: [completed]}
        output: {$ref: "#/components/schemas/RunOutput"}
        unrestored_placeholders: {type: integer, minimum: 1, description: "How many placeholders the output has in place of their values. Left out if there are none."}
        total_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        unsettled_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
    RunFailedPayload:
      type: object
      required: [status, error]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        status: {type: string, enum: [failed]}
        error: {$ref: "#/components/schemas/RunError"}
        fee_due: {type: boolean, description: "At the origin of a priced run: whether its charge includes the fee."}
        acted: {type: boolean, description: "Of a peer's run: it has had an effect."}
        unreachable: {type: boolean, description: "Of a peer's run or a child run: it ended while nobody worked on a call that it waited for."}
        total_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        unsettled_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
    RunCanceledPayload:
      type: object
      required: [status, by]
      properties:
        withheld: {$ref: "#/components/schemas/Withheld"}
        status: {type: string, enum: [canceled]}
        by: {type: string, nullable: true, description: Who asked.}
        fee_due: {type: boolean, description: "At the origin of a priced run: whether its charge includes the fee."}
        acted: {type: boolean, description: "Of a peer's run: it has had an effect."}
        unreachable: {type: boolean, description: "Of a peer's run or a child run: it ended while nobody worked on a call that it waited for."}
        total_usage: {$ref: "../common.yaml#/components/schemas/Usage"}
        unsettled_usage: {$ref: "../common.yaml#/components/schemas/Usage"}

    # Agents.
    RunDefaults:
      type: object
      description: "The limits and options of the agent's runs. Each value applies if the request that creates a run doesn't set that option in its `run_options`."
      properties:
        priority: {$ref: "#/components/schemas/Priority"}
        timeout_ms: {type: integer, format: int64, minimum: 1, maximum: 86400000, description: "How long a run may take, counted from its creation. A run that takes longer fails with `timeout`. `max_wait_ms` allows extra time for waiting. Default: `180000`."}
        max_steps: {type: integer, minimum: 1, maximum: 1000, description: "How many steps (model calls and tool calls) a run may take. A run that needs more steps fails with `step_limit`. Default: `30`."}
        stream_events: {type: boolean, description: "With `false`, the model's text isn't streamed while it is being generated: the run has no `model.delta` events. Default: `true`."}
        max_wait_ms: {type: integer, format: int64, minimum: 0, maximum: 2592000000, description: "How long a run may be paused, for example until a person approves a tool call or answers a question, before the waiting counts against `timeout_ms`. This default doesn't apply to a request that sets its own `timeout_ms`. Left out: waiting for people may take 24 hours, and other waiting counts."}
        max_parallel_calls: {type: integer, minimum: 1, maximum: 16, description: "How many tool calls of one model response run concurrently. A forwarded run makes one call at a time unless both organisations support pausing a forwarded run (the protocol feature `run_waiting`). Default: `1`."}
        max_hops: {type: integer, minimum: 0, maximum: 3, description: "How many times in a row a run and its child runs may be forwarded to another organisation. If the field is not set, the limit is three. Within the limit, a partner's agent may subcontract (call an agent of a further organisation) only with your consent. Under an offer, the terms that you accepted must allow subcontracting. Without an offer, setting this field gives the consent."}
        max_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: "Spending limit of a run and its child runs (the runs of agents that it calls), in US dollars. A run that can't afford its next model call fails with `quota_exceeded`. Default: no limit."}
        max_tokens: {type: integer, format: int64, minimum: 0, maximum: 1000000000000, description: "Limit on the total input and output tokens of a run and its child runs (the runs of agents that it calls). A run that has too few tokens left for its next model call fails with `quota_exceeded`. Default: no limit."}
    AgentPut:
      type: object
      required: [agent]
      properties:
        agent:
          type: object
          properties:
            name: {type: string, maxLength: 256, description: "The display name. Default: the agent's id."}
            description: {type: string, maxLength: 4096, description: "What the agent does. The agent's offers show this text, and so does its card, which describes the agent to Agent2Agent (A2A) clients."}
            version: {type: string, maxLength: 256, description: "A version label of your choice. It is independent of the revision number, which the node increases when the definition changes."}
            status:
              type: string
              enum: [active, inactive, deprecated]
              default: active
              description: "An `inactive` agent accepts no new runs. A `deprecated` agent still accepts them."
            model_ref:
              type: string
              maxLength: 256
              pattern: '^\S*$'
              default: tier:fast
              description: "The model that the agent uses: `tier:fast`, `tier:balanced`, `tier:premium`, a model id, or `backend/model`. A tier is a group of models from which the gateway chooses, and a backend is a connected model provider."
            instructions: {type: string, maxLength: 65536, description: "The system prompt that the agent's model receives."}
            tool_ids:
              type: array
              description: "The tools that the agent may call, such as `tool.echo`. The id of a tool of kind `mcp` or `rest` stands for all of the server's tools or the API's operations."
              nullable: true
              maxItems: 128
              uniqueItems: true
              items: {$ref: "#/components/schemas/ToolId"}
            run_defaults: {$ref: "#/components/schemas/RunDefaults"}
            policy_id: {type: string, nullable: true, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The ruleset that applies to the agent's runs. Default: the tenant's default ruleset."}
            input_schema:
              type: object
              nullable: true
              additionalProperties: true
              description: "A JSON Schema of at most 64 KiB. A run is refused unless its input text matches the schema, either when parsed as JSON or when wrapped as `{\"text\": …}`."
            only_tool: {type: string, description: "Makes the agent work without a model: each run calls this tool once, with the run's input. The call's output or error ends the run. `tool_ids` must be left out or name only this tool."}
            output_schema:
              type: object
              nullable: true
              additionalProperties: true
              description: "A JSON Schema of at most 64 KiB that each run's answer must match. The model gets two chances to correct an answer; then the run fails. An `output_schema` in the run's request replaces this schema. However, if you sell the agent, the answer of a buyer's run must match both schemas, unless the offer has `fixed_schema: false`."
            temperature: {type: number, nullable: true, minimum: 0, maximum: 2, description: "The sampling temperature. If the model rejects this parameter, the call is made without the parameter. Default: the model's."}
            reasoning_effort: {type: string, enum: [none, minimal, low, medium, high, xhigh, max], description: "How much the model reasons before it answers. If the model rejects this parameter, the call is made without the parameter. Default: the model's."}
            timezone: {type: string, description: "An IANA time zone, such as `Europe/Berlin`. If it is set, the current date in this zone is appended to the instructions."}
            memory_owner: {type: string, enum: [run, user, agent, partner, tenant], description: "Which runs share a memory, the key-value store that the built-in tools `tool.kv.get` and `tool.kv.put` read and write. `run`: each run has its own memory, which is deleted when the run ends. `user`: runs with the same `context.user_id`, without which a run can't use the memory. `agent`: runs of this agent. `partner`: runs from the same tenant of another organisation; your own runs use the tenant's memory. `tenant`: the runs of all the tenant's agents that have this setting. Left out: a run with a `context.user_id` writes to that user's memory, and reads there and then in the tenant's. Without one, the user is the person whose key has created the run. Runs of services, schedules and triggers use the tenant's memory."}
            summarize_context: {type: boolean, description: "When a run's messages no longer fit the model's context window, the node trims older messages. With `true`, the model summarises the trimmed part. Each summary counts towards the run's `max_steps`. Default: `false`."}
            run_retention_ms: {$ref: "#/components/schemas/RunRetention"}
            a2a:
              type: string
              enum: [none, tenant, public]
              default: none
              description: "Who can read the agent's card, which describes the agent to Agent2Agent (A2A) clients: callers with a credential of the tenant (`tenant`), or anybody (`public`). With `none`, A2A clients can't use the agent. Sending a message always needs a credential of the tenant."
            pin_runs: {type: boolean, description: "With `true`, each run keeps using the definition that the agent had when the run was created, even if the agent changes while the run waits. Tool definitions, rights and the ruleset are not pinned, so changes to them still apply. If you assign a different ruleset to the agent, its runs also switch to the agent's current model."}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    Agent:
      type: object
      required:
        - agent_id
        - tenant_id
        - name
        - description
        - version
        - status
        - created_at
        - updated_at
        - model_ref
        - instructions
        - tool_ids
        - run_defaults
        - policy_id
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string}
        description: {type: string}
        version: {type: string}
        status: {type: string, enum: [active, inactive, deprecated]}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        model_ref: {type: string}
        instructions: {type: string}
        tool_ids: {type: array, items: {$ref: "#/components/schemas/ToolId"}}
        run_defaults: {$ref: "#/components/schemas/RunDefaults"}
        policy_id: {type: string, nullable: true}
        input_schema: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
        only_tool: {type: string}
        output_schema: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
        temperature: {type: number, minimum: 0, maximum: 2}
        reasoning_effort: {type: string, enum: [none, minimal, low, medium, high, xhigh, max]}
        timezone: {type: string, description: The time zone in which its model is told the date.}
        memory_owner: {type: string, enum: [run, user, agent, partner, tenant], description: "Whose memory the built-in tools of its runs use. Left out: that of a run's user or of the person who created it, or else the tenant's."}
        summarize_context: {type: boolean, description: Its runs summarise what no longer fits the model's context.}
        run_retention_ms: {$ref: "#/components/schemas/RunRetention"}
        a2a: {type: string, enum: [tenant, public], description: Who sees its card for the Agent2Agent protocol; nobody when it is left out.}
        revision: {type: integer, format: int64, description: 'How many definitions the agent has had, if they are counted.'}
        pin_runs: {type: boolean, description: Each of its runs keeps the revision with which it was created.}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    A2ARequest:
      type: object
      description: A request of JSON-RPC 2.0. The protocol describes its parameters.
      required: [jsonrpc, method]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        id: {x-agentos-untyped: string or number, description: A string or a number. Each response repeats it.}
        method: {type: string}
        params: {type: object, nullable: true, additionalProperties: true}
    A2AResponse:
      type: object
      description: A response of JSON-RPC 2.0, with `result` or `error`.
      required: [jsonrpc, id]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        id:
          description: That of the request.
          oneOf:
            - {type: string, nullable: true}
            - {type: number}
        result: {type: object, additionalProperties: true}
        error:
          type: object
          required: [code, message, data]
          properties:
            code: {type: integer}
            message: {type: string}
            data:
              type: array
              description: "A `google.rpc.ErrorInfo`; its `metadata.code` is the code that the API has for the error."
              items: {type: object, additionalProperties: true}
    MCPRequest:
      type: object
      description: A request of JSON-RPC 2.0, or without `id` a notification. The protocol describes its parameters.
      required: [jsonrpc, method]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        id: {x-agentos-untyped: string or number, description: A string or a number.}
        method: {type: string}
        params: {type: object, nullable: true, additionalProperties: true}
    MCPMessage:
      type: object
      description: A response of JSON-RPC 2.0 with `result` or `error`, or a notification with `method` and `params`.
      required: [jsonrpc]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        id: {x-agentos-untyped: string or number, description: That of the request.}
        result: {type: object, additionalProperties: true}
        error: {type: object, additionalProperties: true}
        method: {type: string}
        params: {type: object, additionalProperties: true}
    MCPRefusal:
      type: object
      description: An error response of JSON-RPC 2.0, which has `jsonrpc`, or the usual error of this API.
      additionalProperties: true
      required: [error]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        error: {type: object, additionalProperties: true}
    AgentCard:
      type: object
      description: The agent card of the Agent2Agent protocol, which describes its members. Those of the versions 1.0 and 0.3 stand beside each other.
      additionalProperties: true
      required: [name, description, version, supportedInterfaces, capabilities, defaultInputModes, defaultOutputModes, skills]
      properties:
        name: {type: string}
        description: {type: string}
        version: {type: string}
        supportedInterfaces: {type: array, items: {type: object, additionalProperties: true}}
        capabilities: {type: object, additionalProperties: true}
        defaultInputModes: {type: array, items: {type: string}}
        defaultOutputModes: {type: array, items: {type: string}}
        skills: {type: array, items: {type: object, additionalProperties: true}}
    AgentRevert:
      type: object
      required: [revert]
      properties:
        revert:
          type: object
          required: [revision]
          properties:
            revision: {type: integer, format: int64, minimum: 1}
    Candidate:
      type: object
      description: An agent's definition, with the members of a put.
      additionalProperties: true
    AgentTry:
      type: object
      required: [agent, run_request]
      properties:
        agent: {$ref: "#/components/schemas/Candidate"}
        run_request: {type: object, description: The body of a create request., additionalProperties: true}
    DeletionRequest:
      type: object
      required: [deletion]
      properties:
        deletion: {$ref: "#/components/schemas/DeletionOrder"}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    DeletionOrder:
      type: object
      description: One of `run_id`, `user_id` and `buyer` is required. `run_id` and `user_id` exclude each other.
      properties:
        run_id: {type: string}
        user_id: {type: string, maxLength: 256, description: At most 256 bytes.}
        buyer: {type: string, description: "Whose data it is: `ORGANISATION`, `ORGANISATION/TENANT`, or a tenant of this cluster."}
        refusal: {type: string, maxLength: 500, description: "Refuses the buyer's waiting requests, for this reason of at most 500 bytes."}
        confirm: {type: boolean, default: false}
    DeletionResult:
      type: object
      required: [deletions, notes, tenant_id, correlation_id]
      properties:
        deletions: {type: array, items: {$ref: "#/components/schemas/RunDeletion"}}
        notes: {type: array, items: {type: string}, description: What no deletion removes.}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RunDeletionList:
      type: object
      required: [deletions, next_cursor, tenant_id, correlation_id]
      properties:
        deletions: {type: array, items: {$ref: "#/components/schemas/RunDeletion"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RunDeletion:
      type: object
      required: [status, peers]
      properties:
        deletion_id: {type: string, description: Absent while the status is `planned`.}
        status: {type: string, enum: [planned, waiting, deleting, deleted, refused], description: That of this tenant's own copy.}
        reason: {type: string}
        user_id: {type: string, description: Known only until the own copy is deleted.}
        run_ids: {type: array, items: {type: string}}
        buyer: {type: string}
        requested_at: {$ref: "../common.yaml#/components/schemas/Time"}
        remaining: {$ref: "#/components/schemas/DeletionRemaining"}
        peers: {type: array, items: {$ref: "#/components/schemas/DeletionPeer"}}
    DeletionRemaining:
      type: object
      description: What a request has yet to delete in this tenant.
      required: [runs, run_ids, conversations, files, memory_values, responses, later_runs, namesake_runs, other_users_runs]
      properties:
        runs: {type: integer}
        run_ids: {type: array, items: {type: string}, description: Those of the first 100 runs.}
        conversations: {type: integer}
        files: {type: integer}
        memory_values: {type: integer}
        responses: {type: integer}
        later_runs: {type: integer, description: "The user's runs that stay, because they are newer than the request."}
        namesake_runs: {type: integer, description: "The runs that stay, because their user has the same id but another buyer."}
        other_users_runs: {type: integer, description: "Those of `runs` that belong to other users, such as turns of a shared conversation."}
    DeletionPeer:
      type: object
      required: [organization, status]
      properties:
        organization: {type: string}
        seller_tenant_id: {type: string, description: For a seller in this cluster.}
        status: {type: string, enum: [planned, waiting, deleted, refused, unable]}
        reason: {type: string}
    RunResume:
      type: object
      description: "`run_options` replace those of the source, except `max_hops`. Limits count only new work."
      properties:
        run_options: {$ref: "#/components/schemas/RunDefaults"}
    RunReplay:
      type: object
      properties:
        replay:
          type: object
          properties:
            agent: {type: object, nullable: true, additionalProperties: true, description: "A definition to run instead, as in a put."}
            loose_tools:
              type: array
              x-agentos-empty: omitted
              description: Tools whose calls get their next recorded result whatever the arguments.
              maxItems: 128
              items: {$ref: "#/components/schemas/ToolId"}
            max_cost_usd: {type: number, minimum: 0, description: Lowers the limit of the source's request or of the definition.}
    RevisionList:
      type: object
      required: [revisions, next_cursor, tenant_id, correlation_id]
      properties:
        revisions: {type: array, items: {$ref: "#/components/schemas/Agent"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    HostedAgent:
      type: object
      description: An agent that others host, and that runs given here are routed to.
      required: [agent_id, tenant_id, name, version, status, hosted_by]
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string}
        version: {type: string}
        status: {type: string, enum: [active, inactive, deprecated]}
        offer_name: {type: string, description: The seller's name for it in the accepted offer.}
        hosted_by:
          type: array
          items:
            type: object
            required: [organization, stack_id]
            properties:
              organization: {type: string}
              stack_id: {type: string}
    ListedAgent:
      oneOf:
        - $ref: "#/components/schemas/Agent"
        - $ref: "#/components/schemas/HostedAgent"
    AgentAnswer:
      type: object
      required: [agent, tenant_id, correlation_id]
      properties:
        agent: {$ref: "#/components/schemas/Agent"}
        warnings:
          type: array
          description: What the stored agent names that doesn't exist or that the tenant may not use; only with a put.
          items: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ListedAgentAnswer:
      type: object
      required: [agent, tenant_id, correlation_id]
      properties:
        agent: {$ref: "#/components/schemas/ListedAgent"}
        warnings: {type: array, items: {type: string}, description: "What the agent lacks, as after a put."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    AgentList:
      type: object
      required: [agents, next_cursor, tenant_id, correlation_id]
      properties:
        agents: {type: array, items: {$ref: "#/components/schemas/ListedAgent"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Tools.
    ToolPut:
      type: object
      required: [tool]
      properties:
        tool:
          type: object
          required: [kind, config]
          properties:
            kind: {type: string, enum: [http, agent, worker, mcp, a2a, search, rest], description: "`rest`: the operations of a REST API. `search`: a search of the tenant's memory, which holds stored documents and values. `http`: an endpoint that receives each call as a POST. `agent`: an agent, called as a child run. `worker`: a queue from which tool workers, which are programs on your machines, fetch the calls. `mcp`: an MCP server with all its tools. `a2a`: an external Agent2Agent agent. A program that embeds a node may add kinds."}
            description: {type: string, maxLength: 4096, description: "What the tool does. The model reads this to decide when to call it. The tools of an MCP server and the operations of a REST API have their own descriptions."}
            input_schema:
              type: object
              nullable: true
              description: "A JSON Schema of at most 64 KiB that each call's input must match. The tools of an MCP server and the operations of a REST API have their own schemas instead. The schema of a `search` tool must have the property `query`, and any other properties filter the results by their metadata. Default: an object with the string `text` for the kinds `agent` and `a2a`, or with the string `query` for `search`; otherwise any object."
              additionalProperties: true
            idempotent: {type: boolean, default: false, description: "Declares that a call is safe to repeat, for example because the tool honours `Idempotency-Key`. A call that may already have taken effect, for example before a timeout, is retried only if the tool is idempotent. A `search` tool, and the GET and HEAD operations of a `rest` tool, count as idempotent without this field."}
            approval: {type: string, enum: [never, always], default: never, description: "With `always`, each call waits until a person approves it, unless `auto_approve` approves the call."}
            auto_approve: {type: object, nullable: true, additionalProperties: true, description: "With `approval: always`: a JSON Schema for a call's arguments. A call whose arguments match is approved automatically, and any other call waits for a person. A matching call still waits if the tool could read its arguments differently than the node, for example if they contain both `amount` and `Amount`. It also waits if the run's request demands an approval with `require_approval` or `approve_all`. Each property in the schema must be listed in `required`, and have `type`, `const` or `enum`."}
            separate_approver: {type: boolean, nullable: true, description: "With `true`, the person or service that created a run may not approve the run's calls of this tool. This option requires `approval: always`. Default: `false`."}
            wait_ms: {type: integer, format: int64, minimum: 1, maximum: 2592000000, description: "How long a call may wait, for example for an approval. After this time, the call ends with `timeout`. The run continues, unless it consists of only this call because its agent has `only_tool`. Default: until the run's deadline."}
            retry_for_ms: {type: integer, format: int64, nullable: true, description: "For a tool with a `url`: how long a call is retried while the tool is down, from 0 to 600000. Unless the tool is idempotent, only a call that was never delivered is retried, except that an A2A agent gets a rate-limited message up to three times. Default: 30000 for an idempotent tool, otherwise 0."}
            config: {$ref: "#/components/schemas/ToolConfig"}
            send_caller: {type: boolean, nullable: true, description: "With `true`, each call tells the tool on whose behalf it is made: the organisation, the tenant, the principal (the person or service that created the run) and the run's `context.user_id`. This option is not available for the kinds `agent`, `search` and `rest`. Default: `false`."}
            bind: {type: object, nullable: true, additionalProperties: {type: string}, description: "Up to 4 string arguments of the tool that the node fills in and hides from the model. Each key is the name of an argument, and its value says what to fill in: `user_id` (the run's `context.user_id`), `principal_id` (the person or service that created the run), `partner` (the organisation and tenant that forwarded the run) or `origin` (like `partner`, but also identifying the partner's own buyer if the partner resells the agent). This option is not available for the kind `agent`."}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    ToolQueue:
      type: string
      description: The name under which workers fetch calls.
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    ToolConfig:
      type: object
      description: "The settings that depend on the tool's `kind`, at most 16 KiB. One of `url`, `queue` and `agent_id` is required, except for `search`. Fields that belong to other kinds of tool are refused. Except for a `rest` tool, they may be present if they are empty."
      properties:
        queue: {type: string, nullable: true, description: "For `worker`, and for `mcp` if the server is reached through a tool worker (a program on your machine): the name of the queue from which workers fetch the calls. The name has 1 to 128 letters, digits, `.`, `_` and `-`."}
        agent_id: {type: string, nullable: true, description: "For `agent`: the agent to call. A route may forward its runs to another organisation."}
        files: {type: boolean, nullable: true, description: "For `agent`: with `true`, the called agent gets the files of the calling run and its conversation. Default: `false`."}
        accepted_digest: {type: string, description: "For `agent`: set by `offers use`. Calls are refused once the seller's output schema differs from the tool's."}
        files_within_organization: {type: boolean, nullable: true, description: "For `agent`: with `true`, another organisation gets none of those files. Default: `false`."}
        history: {type: boolean, nullable: true, description: "For `agent`: with `true`, the tool's calls within one run form one conversation, so the called agent sees the earlier calls and its answers. Default: `false`."}
        organization: {type: string, nullable: true, description: "For `agent`: the only organisation that may execute the called agent's run."}
        output_schema: {type: object, nullable: true, additionalProperties: true, description: "For `agent`: a JSON Schema that the called agent's answer must match. The schema may be up to 64 KiB, and doesn't count towards the size limit of `config`."}
        url: {type: string, pattern: "^[Hh][Tt][Tt][Pp][Ss]?://[^/]", description: "For `http`: the endpoint. For `mcp`: the server. For `rest`: the base URL. For `a2a`: the agent's base URL, or the URL of its card (its published description). The URL must not contain a user or password. Responses mask a key in its query or path, and a put that returns the mask keeps the key. A private address must be in the node setting `tool-networks`."}
        signing_secret: {type: string, description: "For `http`: the key of the HMAC-SHA256 signature of each request. Responses show it as `********`."}
        headers:
          type: object
          nullable: true
          description: "For a tool with a `url`: HTTP headers to send with each request. Responses show their values as `********`."
          additionalProperties: {type: string}
        timeout_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "How long each attempt of a call may take. 0 means the default, which is 30 seconds except for `a2a`. For a tool with a `url`, the maximum is 10 minutes. For a tool with a `queue`, the time starts when a worker fetches the call. For `a2a`, the timeout applies to the response to each message, not to the whole task; by default, only the run's deadline limits this wait."}
        oauth:
          type: object
          nullable: true
          additionalProperties: true
          description: "For `rest`, `a2a`, and `mcp` with a `url`: enables OAuth. For `mcp`, all fields of this object are optional. `grant` is `authorization_code` (the default, which needs a login), `personal` (each person or service has its own login, which only its runs use) or `client_credentials` (which needs `client_id` and a secret or key). If `client_id` is not set, the node registers a client with the authorization server. The client authenticates with `client_secret` or `private_key` (P-256 or RSA, PKCS #8 PEM), which responses show as `********`. `scopes` lists at most 100 scopes, and defaults to the scopes that the server asks for. `issuer` names the only authorization server to accept. `prompt` is sent with a login; some servers issue a refresh token only if its value is `consent`. `token_url` is the token endpoint for `client_credentials`. A `rest` or `a2a` tool must use the grant `client_credentials` and set `token_url`."
        operations: {type: array, nullable: true, items: {type: object, additionalProperties: true}, description: "For `rest`: 1 to 128 operations. They may total 256 KiB, and don't count towards the size limit of `config`. Each operation has `name`, `method` and `path` (a URI template), and may have `description`, `input_schema`, `encoding` (the format of the request body, such as `json` or `form`) and `arguments` (how individual arguments are sent, for example as a header or under another name)."}
        unchecked_body: {type: boolean, nullable: true, description: "For `rest`: with `true`, the node leaves the validation of request bodies to the API. The node still validates the other parameters, and still refuses body fields that the model must not set, such as the arguments that the node fills in (`bind`) and the parameters listed in `omit`. Default: `false`."}
        omit: {type: array, nullable: true, items: {type: string}, description: "For `rest`: the names of up to 32 parameters that the model must not set, and that are left out when an OpenAPI document is imported. A call is refused if its body, or an object in its query, has a top-level field with such a name."}
        response_headers: {type: array, nullable: true, items: {type: string}, description: "For `rest`: up to 32 response headers to pass to the model. Headers that carry credentials are not allowed. If this field is set, the output of each successful call is an object with `status`, `headers` and `body`."}
        max_data_classification: {type: string, nullable: true, description: "For `a2a`, where it is required: the most sensitive class of data that the external agent may receive. Runs with a higher data classification can't call the tool. From lowest to highest, the classes are `public`, `internal`, `confidential` and `restricted`."}
        region: {type: string, nullable: true, description: "For `a2a`: the region where the agent keeps data. A run whose data must stay in a region can call the tool only if the two regions are the same."}
        allowed_hosts: {type: array, nullable: true, items: {type: string}, description: "For `a2a`: the hosts, besides the host of `url`, to which the agent's card (its published description) may direct calls. Write each as `host` or `host:port`. These hosts receive the `headers` too."}
        card_key: {type: string, nullable: true, description: "For `a2a`: 1 to 8 public keys, in PEM or as a JWK or JWK set. The agent's card (its published description) must have a signature that one of these keys verifies."}
        failed_is_crash: {type: boolean, nullable: true, description: "For `a2a`: every task that the agent ends in the state `failed` counts as a crash, so a buyer doesn't read its text and pays no fee. With `false`, a failed task's text counts as an explanation for the buyer, unless the node recognises it as an exception. Default: `true`."}
        share_memory: {type: boolean, nullable: true, description: "For `a2a`: with `true`, a buyer's messages have no `resourceId` in their metadata, so all buyers share the memory of an agent that keeps one for each resource, as Mastra does. Default: `false`."}
        stateless: {type: boolean, nullable: true, description: "For `a2a`: with `true`, each turn of a conversation has a new context at the agent, and the earlier messages as a second text part. Use it for an agent that remembers nothing. Default: `false`."}
        repeat_message: {type: boolean, nullable: true, description: "For `a2a`: with `true`, the text part with the earlier messages ends with the new message. Use it for an agent that reads only the last text part. Default: `false`."}
        per_call_usd: {type: number, nullable: true, description: "For `a2a`: the price of one call in US dollars. It counts against run limits and budgets."}
        namespace: {type: string, nullable: true, description: "For `search`: the namespace to search, which is a named collection of documents or values in the tenant's memory. The name must not be `kv` or begin with `kv.`. If no namespace is set, the tool searches the run's memory, which the agent's `memory_owner` determines."}
        mode: {type: string, nullable: true, description: "For `search`: whether to search by words (`keyword`), by meaning (`vector`) or by both (`hybrid`). Default: `hybrid`."}
        limit: {type: integer, nullable: true, description: "For `search`: the maximum number of results, up to 50. Default: 5."}
        tools:
          type: object
          nullable: true
          additionalProperties: true
          description: "For `mcp` and `rest`: overrides for individual tools, keyed by the name of the MCP server's tool or of the REST operation. Each override may set `idempotent`, `approval`, `auto_approve` and `separate_approver`."
    Tool:
      type: object
      required: [tool_id, tenant_id, name, kind, description, input_schema, idempotent, config]
      properties:
        tool_id: {$ref: "#/components/schemas/ToolId"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string, description: "As models see it: the id without `tool.`, with `_` for dots."}
        kind: {type: string, enum: [builtin, http, agent, mcp, worker, a2a, search, rest]}
        description: {type: string}
        input_schema:
          type: object
          description: A JSON Schema.
          additionalProperties: true
        idempotent: {type: boolean}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time, description: Absent if the tool isn't the tenant's own.}
        approval: {type: string, enum: [never, always]}
        auto_approve: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
        separate_approver: {type: boolean}
        retry_for_ms: {type: integer, format: int64, minimum: 0}
        send_caller: {type: boolean}
        bind:
          type: object
          nullable: true
          x-agentos-null: never-returned
          additionalProperties: {type: string, enum: [user_id, principal_id, partner, origin]}
        wait_ms: {type: integer, format: int64, minimum: 1}
        config:
          type: object
          title: StoredToolConfig
          description: As it was put; of a builtin tool it is empty.
          additionalProperties: true
        offers:
          type: array
          description: The tools of an MCP server or a REST API, by the definitions that are in use.
          items:
            type: object
            required: [tool_id, name, description]
            properties:
              tool_id: {$ref: "#/components/schemas/ToolId"}
              name: {type: string, description: The server's own name.}
              description: {type: string}
              input_schema:
                type: object
                description: A JSON Schema. Lists leave it out.
                additionalProperties: true
        left_out:
          type: array
          description: Tools of an MCP server that can't be used.
          items:
            type: object
            required: [name, reason]
            properties:
              name: {type: string}
              reason: {type: string}
        card:
          type: object
          description: The pinned card of an outside agent, with the interface that is used.
          required: [name, description, version, url, binding, protocol_version]
          properties:
            name: {type: string}
            description: {type: string}
            version: {type: string}
            skills: {type: array, maxItems: 32, items: {type: string}}
            url: {type: string}
            binding: {type: string, description: "`JSONRPC` or `HTTP+JSON`."}
            protocol_version: {type: string, description: "`1.0` or `0.3`."}
            tenant: {type: string}
            input_modes: {type: array, maxItems: 32, items: {type: string}, description: The media types that the agent takes.}
            security: {type: string, description: A digest of the card's security schemes and requirements.}
        server: {$ref: "#/components/schemas/ToolId"}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    ToolRefresh:
      type: object
      required: [tool, changes, tenant_id, correlation_id]
      properties:
        tool: {$ref: "#/components/schemas/Tool"}
        changes:
          type: object
          description: The ids of the tools that differ from those before.
          required: [added, removed, changed]
          properties:
            added: {type: array, items: {$ref: "#/components/schemas/ToolId"}}
            removed: {type: array, items: {$ref: "#/components/schemas/ToolId"}}
            changed: {type: array, items: {$ref: "#/components/schemas/ToolId"}}
        warnings: {type: array, items: {type: string}, description: "Present if an `auto_approve` doesn't fit the server's tools."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ToolCheckRequest:
      type: object
      properties:
        check:
          type: object
          properties:
            message:
              type: string
              maxLength: 16384
              description: Your own message of at most 16384 bytes, such as a request that makes the agent use a tool.
    ToolCheckResponse:
      type: object
      required: [check, tenant_id, correlation_id]
      properties:
        check: {$ref: "#/components/schemas/ToolCheck"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ToolCheck:
      type: object
      required: [description, steps, findings, recommended]
      properties:
        description: {type: string, description: What an offer of the tool publishes.}
        steps: {type: array, items: {$ref: "#/components/schemas/ToolCheckStep"}}
        findings: {type: array, items: {$ref: "#/components/schemas/ToolCheckFinding"}}
        recommended: {type: array, items: {type: string}, description: "The members of the tool's `config` that should be `true`, and aren't."}
    ToolCheckStep:
      type: object
      required: [title, message]
      properties:
        title: {type: string, description: "Who sends the message, and how, in words."}
        message: {type: string}
        answer: {type: string, description: The beginning of the answer that a buyer gets.}
        question: {type: string, description: The beginning of the question that a buyer is asked instead.}
        error: {$ref: "#/components/schemas/ToolCheckError"}
    ToolCheckError:
      type: object
      required: [code, message]
      properties:
        code: {type: string}
        message: {type: string, description: The error as the seller reads it.}
        for_buyer: {type: string, description: "The part of it that a buyer reads, and pays for."}
    ToolCheckFinding:
      type: object
      required: [message]
      properties:
        message: {type: string}
        warning: {type: boolean, description: "The seller should act, or look for itself."}
    PersonalLogin:
      type: object
      required: [tool_id, principal_id, state]
      properties:
        tool_id: {$ref: "#/components/schemas/ToolId"}
        description: {type: string, description: The description of the tool.}
        principal_id: {type: string, description: "The owner. A platform administrator of another tenant is `TENANT/PRINCIPAL`."}
        state: {type: string, enum: [valid, required, failing]}
        reason: {type: string}
        logged_in_at: {type: string, format: date-time, description: Absent if no login is stored.}
        ends_at: {type: string, format: date-time, description: When a login that can't be renewed ends.}
    PersonalLoginAnswer:
      type: object
      required: [login, tenant_id, correlation_id]
      properties:
        login: {$ref: "#/components/schemas/PersonalLogin"}
        warnings: {type: array, items: {type: string}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    PersonalLoginList:
      type: object
      required: [logins, next_cursor, tenant_id, correlation_id]
      properties:
        logins: {type: array, items: {$ref: "#/components/schemas/PersonalLogin"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ToolLogout:
      type: object
      required: [login]
      properties:
        login:
          type: object
          properties:
            principal_id: {type: string, maxLength: 300, description: "Whose login to delete. Default: the caller's."}
    ToolLoginBegin:
      type: object
      required: [login]
      properties:
        login:
          type: object
          required: [redirect_uri]
          properties:
            redirect_uri: {type: string, description: "Where the browser is sent afterwards: an https URL, or an http URL of loopback."}
    ToolLoginAnswer:
      type: object
      required: [login, tenant_id, correlation_id]
      properties:
        login:
          type: object
          required: [authorization_url, state, attempt, expires_at]
          properties:
            authorization_url: {type: string, description: The page to open in a browser.}
            state: {type: string, description: Comes back as a parameter of the redirect.}
            attempt: {type: string, description: "Opaque; `:complete-login` needs it."}
            expires_at: {type: string, format: date-time}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ToolLoginComplete:
      type: object
      required: [login]
      properties:
        login:
          type: object
          description: The attempt of `:login`, and the parameters of the redirect.
          required: [attempt, code, state]
          properties:
            attempt: {type: string}
            code: {type: string}
            state: {type: string}
            iss: {type: string}
    ToolAnswer:
      type: object
      required: [tool, tenant_id, correlation_id]
      properties:
        tool: {$ref: "#/components/schemas/Tool"}
        login_status:
          type: object
          description: After a get of a tool that uses OAuth.
          required: [state]
          properties:
            state: {type: string, enum: [valid, required, failing]}
            reason: {type: string}
            ends_at: {type: string, format: date-time, description: When a login that can't be renewed ends.}
        warnings: {type: array, items: {type: string}, description: "What may be wrong with the tool's secrets. After a put or a login, also what else may be wrong, such as parts of `input_schema` that inputs are not checked against."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ToolList:
      type: object
      required: [tools, next_cursor, tenant_id, correlation_id]
      properties:
        tools: {type: array, items: {$ref: "#/components/schemas/Tool"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    Schedule:
      type: object
      required: [schedule_id, tenant_id, run_request, cron, timezone, overlap, catch_up_ms, status, principal_id, created_at, updated_at, skips, next_at]
      properties:
        schedule_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        run_request: {type: object, additionalProperties: true}
        cron: {type: string, description: Empty for a trigger.}
        event: {$ref: "#/components/schemas/ScheduleEvent"}
        hook_url: {type: string, description: The URL at which this node receives a trigger's events.}
        timezone: {type: string}
        overlap: {$ref: "#/components/schemas/Overlap"}
        catch_up_ms: {type: integer, format: int64}
        status: {type: string, enum: [active, paused]}
        paused_because: {type: string, description: Why it was paused without being asked to.}
        principal_id: {type: string, description: Whose runs these are.}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
        last_run_id: {type: string}
        skips:
          type: array
          description: The latest ten times without a run, the newest last.
          items:
            type: object
            required: [at, reason]
            properties:
              at: {type: string, format: date-time}
              reason: {type: string}
        next_at: {type: array, items: {type: string, format: date-time}, description: The next five times.}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    ScheduleEvent:
      type: object
      description: Makes the schedule a trigger, whose runs are started by events. Changing a trigger needs the scope `tenants:admin`.
      required: [verify]
      properties:
        verify: {type: string, enum: [github, standard, slack, bearer, hmac, stripe], description: How the sender proves that it has the secret.}
        header: {type: string, maxLength: 128, description: "The header that has the HMAC-SHA256 of the body, in hex or Base64 and after an optional prefix. Required if `verify` is `hmac`, and refused otherwise."}
        secret: {type: string, maxLength: 256, description: "At least 16 bytes. If a put omits it, the stored secret is kept, or a secret is generated and returned once."}
        when: {type: object, nullable: true, additionalProperties: true, description: "A JSON Schema that the body must match, with the restrictions of `auto_approve`."}
        conversation: {type: string, maxLength: 256, description: A JSON pointer. Events with the same value there share a conversation., example: /issue/id}
        max_per_hour: {type: integer, minimum: 0, maximum: 100000, default: 60, description: How many runs each node starts in any hour. 0 means the default.}
        retry_failed: {type: boolean, default: false, description: "Lets an event that is recognised only by its body start a new run if it is repeated after its run has failed, unless that run may have acted, or was resumed, retried, cancelled or rejected."}
    ScheduleTrigger:
      type: object
      properties:
        event: {$ref: "#/components/schemas/EventBody"}
    EventBody:
      x-agentos-untyped: any JSON
      description: Any JSON value. Together with the trigger's text, it can be up to 256 KiB.
    EventAccepted:
      type: object
      required: [run_id, duplicate, correlation_id]
      properties:
        run_id: {type: string}
        duplicate: {type: boolean, description: Whether an earlier delivery of the event has started the run.}
        correlation_id: {type: string}
    EventChallenge:
      type: object
      x-agentos-example: examples/schedules-deliver.challenge.response.json
      required: [challenge, correlation_id]
      properties:
        challenge: {type: string}
        correlation_id: {type: string}
    Overlap:
      type: string
      enum: [skip, enqueue, cancel, allow]
      default: skip
      description: What happens when the schedule's last run has not ended.
    SchedulePut:
      type: object
      required: [schedule]
      properties:
        schedule:
          type: object
          description: A new schedule must have `cron` or `event`. If it has both, `event` is ignored.
          required: [run_request]
          properties:
            run_request: {type: object, description: "The body of a create request, with the `agent_id`.", additionalProperties: true}
            cron: {type: string, maxLength: 256, description: "Minute, hour, day of the month, month, day of the week.", example: 0 8 * * 1-5}
            event: {$ref: "#/components/schemas/ScheduleEvent"}
            timezone: {type: string, default: UTC, example: Europe/Berlin}
            overlap: {$ref: "#/components/schemas/Overlap"}
            catch_up_ms: {type: integer, format: int64, nullable: true, minimum: 0, maximum: 2592000000, default: 3600000, description: How late a run may be made after an outage.}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    ScheduleAnswer:
      type: object
      required: [schedule, tenant_id, correlation_id]
      properties:
        schedule: {$ref: "#/components/schemas/Schedule"}
        warnings: {type: array, items: {type: string}, description: "After a put: steps in `cron` that don't give the interval which they suggest, an ignored `event`, and a trigger's tools that need no approval. After a resume: an owner that lacks the rights for the runs."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ScheduleList:
      type: object
      required: [schedules, next_cursor, tenant_id, correlation_id]
      properties:
        schedules: {type: array, items: {$ref: "#/components/schemas/Schedule"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    WebhookEvent:
      type: string
      enum: [agentos.run.completed, agentos.run.failed, agentos.run.canceled, agentos.run.waiting]
    File:
      type: object
      required: [file_id, tenant_id, name, media_type, bytes, sha256, expires_at]
      properties:
        file_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string}
        media_type: {type: string}
        charset: {type: string, description: "The encoding of a text that isn't in UTF-8 and has no byte order mark, such as `windows-1252`."}
        bytes: {type: integer, format: int64, minimum: 1}
        sha256: {type: string, pattern: "^[0-9a-f]{64}$"}
        expires_at: {type: string, format: date-time, description: "30 days after its last use. It stays longer while an unfinished run names it."}
        principal_id: {type: string, description: "The `tenant_member` that owns the file, if any."}
    FileAnswer:
      type: object
      required: [file, tenant_id, correlation_id]
      properties:
        file: {$ref: "#/components/schemas/File"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    FileList:
      type: object
      required: [files, next_cursor, tenant_id, correlation_id]
      properties:
        files: {type: array, items: {$ref: "#/components/schemas/File"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Webhook:
      type: object
      required: [webhook_id, tenant_id, url, events, agent_ids, labels, status, created_at, updated_at]
      properties:
        webhook_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        url: {type: string}
        events: {type: array, items: {$ref: "#/components/schemas/WebhookEvent"}}
        agent_ids: {type: array, nullable: true, items: {$ref: "../common.yaml#/components/schemas/Name"}}
        labels: {type: object, additionalProperties: {type: string}}
        status: {type: string, enum: [active, paused], description: "The events of a paused webhook are held, and sent when it is resumed."}
        paused_because: {type: string}
        dropped_events: {type: integer, format: int64, description: "How many events were lost during pauses, because 10,000 deliveries were pending. A put of an active webhook resets it."}
        dropped_since: {type: string, format: date-time, description: When the first of those events was lost.}
        drops_events: {type: boolean, description: "No longer sent, because a paused webhook always holds its events."}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
        secret: {type: string, description: "`whsec_` and the key in base64. Only a new webhook has it, once."}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    WebhookPut:
      type: object
      required: [webhook]
      properties:
        webhook:
          type: object
          required: [url]
          properties:
            url: {type: string, maxLength: 2048, description: "An absolute http or https address. Private ones need the operator's permission. Responses mask a key in its query or path, and a put keeps a key that it sends masked."}
            events:
              type: array
              x-agentos-empty: omitted
              items: {$ref: "#/components/schemas/WebhookEvent"}
              description: All of them when left out.
            agent_ids: {type: array, nullable: true, maxItems: 100, items: {$ref: "../common.yaml#/components/schemas/Id"}, description: Only runs of these agents.}
            labels:
              type: object
              x-agentos-empty: omitted
              description: Only runs that have these labels.
              maxProperties: 16
              additionalProperties: {type: string, maxLength: 256}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    WebhookAnswer:
      type: object
      required: [webhook, tenant_id, correlation_id]
      properties:
        webhook: {$ref: "#/components/schemas/Webhook"}
        warnings: {type: array, items: {type: string}, description: "After a put: why deliveries would fail."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    WebhookList:
      type: object
      required: [webhooks, next_cursor, tenant_id, correlation_id]
      properties:
        webhooks: {type: array, items: {$ref: "#/components/schemas/Webhook"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Delivery:
      type: object
      required: [delivery_id, webhook_id, type, status, timestamp, data, attempts]
      properties:
        delivery_id: {type: string, description: "The event's id, which each attempt has as `webhook-id`."}
        webhook_id: {$ref: "../common.yaml#/components/schemas/Id"}
        type: {$ref: "#/components/schemas/WebhookEvent"}
        status: {type: string, enum: [pending, delivered, failed]}
        timestamp: {type: string, format: date-time, description: When the event happened.}
        data:
          type: object
          required: [run_id, agent_id, status, labels]
          properties:
            run_id: {$ref: "../common.yaml#/components/schemas/Id"}
            agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
            status: {type: string}
            labels: {type: object, additionalProperties: {type: string}}
            conversation_id: {type: string}
            replaced_by: {type: string, description: The run that has replaced the failed one.}
            root_run_id: {type: string, description: "The topmost run above this one, or the run itself."}
            needs:
              type: array
              items: {type: string}
              description: >-
                What the calls of a waiting run need: `answer`, `approval`, `result`, `run` or `timer`, and `peer` for what another
                organisation resolves. More may come.
        attempts:
          type: array
          description: The latest 20, the newest last.
          items:
            type: object
            required: [at, duration_ms]
            properties:
              at: {type: string, format: date-time}
              duration_ms: {type: integer, format: int64}
              status_code: {type: integer, description: Left out when there was no answer.}
              error: {type: string}
        next_at: {type: string, format: date-time, description: When a pending delivery is attempted next.}
    DeliveryAnswer:
      type: object
      required: [delivery, tenant_id, correlation_id]
      properties:
        delivery: {$ref: "#/components/schemas/Delivery"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    DeliveryList:
      type: object
      required: [deliveries, next_cursor, tenant_id, correlation_id]
      properties:
        deliveries: {type: array, items: {$ref: "#/components/schemas/Delivery"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    ToolsFetch:
      type: object
      required: [fetch]
      properties:
        fetch:
          type: object
          required: [worker_id, queue]
          properties:
            worker_id: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$", description: A new one for each start of the worker. It fetches once at a time.}
            start_id: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$", description: "A random id of this start of the program. With it, any call that got lost on the way is given again; without it, only those of idempotent tools."}
            queue: {$ref: "#/components/schemas/ToolQueue"}
            list_tools: {type: boolean, default: false, description: Asks for `tools` in the answer.}
            max: {type: integer, minimum: 0, maximum: 25, default: 1, description: How many calls to give at most.}
            wait_ms: {type: integer, format: int64, minimum: 0, maximum: 30000, default: 0, description: How long to wait for something to answer.}
            holding:
              type: array
              nullable: true
              description: The calls that the worker has, and whose results were not acknowledged yet.
              maxItems: 1000
              items: {$ref: "../common.yaml#/components/schemas/Id"}
            offers:
              type: array
              nullable: true
              description: The tools of the MCP server behind the worker, sent at the start and after a change.
              maxItems: 128
              items: {$ref: "#/components/schemas/ToolOffer"}
            sessions:
              type: array
              nullable: true
              description: The runs for which the worker keeps a session. A worker that sends this gets all further calls of its runs.
              maxItems: 1000
              items: {$ref: "../common.yaml#/components/schemas/Id"}
    ToolOffer:
      type: object
      required: [name]
      properties:
        name: {type: string, minLength: 1, maxLength: 128}
        description: {type: string, maxLength: 4096}
        input_schema: {type: object, nullable: true, description: A JSON Schema of at most 64 KiB., additionalProperties: true}
    FetchedCall:
      type: object
      required: [run_id, tool_call_id, tool_id, input, idempotency_key, remaining_ms]
      properties:
        run_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_call_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tool_id: {$ref: "#/components/schemas/ToolId"}
        name: {type: string, description: What the MCP server behind the worker calls the tool.}
        input: {x-agentos-untyped: any JSON, description: What the tool is called with.}
        idempotency_key: {type: string, description: The same if the model repeats a call that may have had its effect.}
        remaining_ms: {type: integer, format: int64, minimum: 0, description: How long the result is waited for.}
        caller:
          type: object
          description: Whom the call is made for, if the tool has `send_caller`.
          required: [organization, tenant_id, principal_id, agent_id]
          properties:
            organization: {type: string}
            tenant_id: {type: string}
            principal_id: {type: string}
            user_id: {type: string}
            agent_id: {type: string}
            via: {type: array, items: {type: string}}
    QueueTool:
      type: object
      description: What a worker learns of a tool whose calls are in its queue.
      required: [tool_id]
      properties:
        tool_id: {$ref: "#/components/schemas/ToolId"}
        send_caller: {type: boolean, description: As in the tool.}
        bind: {type: object, additionalProperties: {type: string}, description: As in the tool.}
    ToolsFetchAnswer:
      type: object
      required: [calls, canceled, tenant_id, correlation_id]
      properties:
        calls: {type: array, items: {$ref: "#/components/schemas/FetchedCall"}}
        canceled: {type: array, description: Which of `holding` nobody waits for any more., items: {$ref: "../common.yaml#/components/schemas/Id"}}
        tools: {type: array, description: "The tools with this queue, if the fetch has `list_tools`.", items: {$ref: "#/components/schemas/QueueTool"}}
        ended: {type: array, description: Which of `sessions` have ended., items: {$ref: "../common.yaml#/components/schemas/Id"}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Memory.
    MemoryPut:
      type: object
      required: [value]
      properties:
        value: {x-agentos-untyped: any JSON, description: "Any JSON, null too, at most 256 KiB."}
        metadata:
          type: object
          nullable: true
          description: What it can be filtered by, at most 16 KiB.
          additionalProperties: true
    MemoryChange:
      type: object
      description: A put, which has `value`, or a delete, which has only `key` and `delete`.
      required: [key]
      properties:
        key: {type: string, pattern: "^[A-Za-z0-9._-]{1,256}$"}
        value: {x-agentos-untyped: any JSON, description: "Any JSON, null too, at most 256 KiB."}
        metadata:
          type: object
          nullable: true
          description: What it can be filtered by, at most 16 KiB.
          additionalProperties: true
        only_new: {type: boolean, description: The put is 409 if the key has a value.}
        delete: {type: boolean, description: "Deletes the key's value, if it has one."}
    MemoryBatch:
      type: object
      required: [changes]
      properties:
        changes: {type: array, minItems: 1, maxItems: 1000, items: {$ref: "#/components/schemas/MemoryChange"}}
    MemoryBatchAnswer:
      type: object
      required: [applied, tenant_id, correlation_id]
      properties:
        applied: {type: integer, minimum: 1, description: How many of the first changes were applied. Send the rest again.}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Memory:
      type: object
      required: [tenant_id, namespace, key, value, metadata, created_at, updated_at]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        namespace: {type: string}
        key: {type: string}
        value: {x-agentos-untyped: any JSON, description: "Any JSON, null too."}
        metadata: {type: object, additionalProperties: true}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
    MemoryAnswer:
      type: object
      required: [memory, tenant_id, correlation_id]
      properties:
        memory: {$ref: "#/components/schemas/Memory"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    MemoryList:
      type: object
      required: [memories, next_cursor, tenant_id, correlation_id]
      properties:
        memories: {type: array, items: {$ref: "#/components/schemas/Memory"}}
        embedding_model: {type: string, description: The connected model that embeds the tenant's memory. Absent if only the built-in one does.}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    MemoryStatus:
      type: object
      required: [values, embedded, pending, refused]
      properties:
        values: {type: integer}
        embedding_model: {type: string, description: The connected model. Absent if there is none.}
        embedded: {type: integer, description: Values with a vector of that model.}
        pending: {type: integer, description: Values that wait for one.}
        refused: {type: integer, description: "Values with text that get none, because of the model, a ruleset or a quota."}
        refused_values: {type: array, maxItems: 100, items: {$ref: "#/components/schemas/RefusedValue"}}
        last_error: {type: string, description: "Why values are pending, or why the model can't be used. Absent if no failure is known."}
    RefusedValue:
      type: object
      required: [key]
      properties:
        key: {type: string}
        source: {type: string, description: The `source` of its metadata.}
    MemoryStatusAnswer:
      type: object
      required: [memory_status, tenant_id, correlation_id]
      properties:
        memory_status: {$ref: "#/components/schemas/MemoryStatus"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    MemorySearch:
      type: object
      required: [query]
      properties:
        query: {type: string, minLength: 1, maxLength: 8192, description: More than white space.}
        limit: {type: integer, minimum: 0, maximum: 500, default: 50, description: 0 is the default.}
        filters:
          type: object
          nullable: true
          description: Members that the metadata must have, with equal values. A number or a boolean equals its text.
          additionalProperties: true
        mode:
          type: string
          enum: [keyword, vector, hybrid]
          default: keyword
    MemoryResults:
      type: object
      required: [results, tenant_id, correlation_id]
      properties:
        results:
          type: array
          items:
            type: object
            required: [key, value, metadata, score]
            properties:
              key: {type: string}
              value: {x-agentos-untyped: any JSON, description: "Any JSON, null too."}
              metadata: {type: object, additionalProperties: true}
              score: {type: number, description: Compares within one answer only.}
        model: {type: string, description: "The model whose vectors were compared; absent where only words were."}
        note: {type: string, description: "Says that the tenant's connected model took no part in a `vector` or `hybrid` search."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Health.
    Liveness:
      type: object
      required: [status, version, correlation_id]
      properties:
        status: {type: string, enum: [ok]}
        version: {type: string}
        correlation_id: {type: string}
    Readiness:
      type: object
      required: [status, dependencies, correlation_id]
      properties:
        status: {type: string, enum: [ready, not_ready, draining, drained], description: "`draining`: it is stopping. `drained`: it was asked to take no runs."}
        dependencies:
          type: object
          description: By name, `ok` or what is wrong.
          additionalProperties: {type: string}
        correlation_id: {type: string}

    # Tenants.
    TenantCreate:
      type: object
      required: [tenant_create]
      properties:
        tenant_create:
          type: object
          properties:
            tenant_id: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: One is made up when it is left out.}
            name: {type: string, minLength: 1, maxLength: 256, description: The id when it is left out.}
            plan_tier: {type: string, enum: [demo, standard, enterprise], default: standard}
            default_policy_id: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$", default: pol_reversible}
            entitlements: {$ref: "#/components/schemas/EntitlementsChange"}
            quotas: {$ref: "#/components/schemas/QuotasChange"}
            metadata: {$ref: "#/components/schemas/TenantMetadataChange"}
            run_retention_ms: {$ref: "#/components/schemas/RunRetention"}
    TenantUpdate:
      type: object
      required: [tenant_update]
      properties:
        tenant_update:
          type: object
          description: What is left out stays as it is.
          properties:
            name: {type: string, minLength: 1, maxLength: 256}
            plan_tier: {type: string, enum: [demo, standard, enterprise]}
            default_policy_id: {$ref: "../common.yaml#/components/schemas/Name"}
            entitlements: {$ref: "#/components/schemas/EntitlementsChange"}
            quotas: {$ref: "#/components/schemas/QuotasChange"}
            metadata: {$ref: "#/components/schemas/TenantMetadataChange"}
            run_retention_ms: {$ref: "#/components/schemas/RunRetention"}
    RunRetention:
      type: integer
      format: int64
      minimum: 1000
      maximum: 3155760000000
      nullable: true
      description: "How long runs are kept after they end. An agent's value overrides its tenant's. If neither is set, runs are kept forever."
    ModelTier:
      type: string
      enum: [fast, balanced, premium]
    EntitlementsChange:
      type: object
      description: null sets no further limit; an empty list allows nothing.
      properties:
        model_tiers_allowed: {type: array, nullable: true, maxItems: 1000, items: {$ref: "#/components/schemas/ModelTier"}}
        model_backends_allowed: {type: array, nullable: true, maxItems: 1000, items: {$ref: "../common.yaml#/components/schemas/Name"}}
        tool_ids_allowed: {type: array, nullable: true, maxItems: 1000, items: {$ref: "#/components/schemas/ToolId"}}
    TenantMetadataChange:
      type: object
      properties:
        tags: {type: array, nullable: true, maxItems: 100, items: {type: string, minLength: 1, maxLength: 256}}
        billing_account: {type: string, maxLength: 256}
    QuotasChange:
      type: object
      description: null is unlimited, 0 is none. A token budget is given whole.
      properties:
        runs:
          type: object
          properties:
            max_concurrent_runs: {$ref: "#/components/schemas/Count"}
            run_create_qps: {$ref: "#/components/schemas/Amount"}
            run_create_burst: {$ref: "#/components/schemas/Count"}
            max_waiting_runs: {$ref: "#/components/schemas/Count"}
        tools:
          type: object
          properties:
            tool_calls_per_minute: {$ref: "#/components/schemas/Count"}
        models:
          type: object
          properties:
            token_budget:
              type: object
              nullable: true
              required: [window]
              properties:
                window: {$ref: "#/components/schemas/Window"}
                max_tokens: {$ref: "#/components/schemas/Count"}
                max_cost_usd: {$ref: "#/components/schemas/Amount"}
            max_tokens_per_request: {$ref: "#/components/schemas/Count"}
            max_requests_per_minute: {$ref: "#/components/schemas/Count"}
        storage:
          type: object
          properties:
            max_memory_bytes: {$ref: "#/components/schemas/Count"}
            max_file_bytes: {$ref: "#/components/schemas/Count"}
    Count: {type: integer, format: int64, minimum: 0, nullable: true}
    Amount: {type: number, minimum: 0, nullable: true}
    Window:
      type: string
      description: A calendar window, in UTC.
      enum: [minute, hour, day, month]
    Quotas:
      type: object
      description: null is unlimited, 0 is none.
      required: [runs, tools, models, storage]
      properties:
        runs:
          type: object
          required: [max_concurrent_runs, run_create_qps, run_create_burst]
          properties:
            max_concurrent_runs: {$ref: "#/components/schemas/Count"}
            run_create_qps: {$ref: "#/components/schemas/Amount"}
            run_create_burst: {$ref: "#/components/schemas/Count"}
            max_waiting_runs: {$ref: "#/components/schemas/Count"}
        tools:
          type: object
          required: [tool_calls_per_minute]
          properties:
            tool_calls_per_minute: {$ref: "#/components/schemas/Count"}
        models:
          type: object
          required: [token_budget, max_tokens_per_request, max_requests_per_minute]
          properties:
            token_budget:
              type: object
              nullable: true
              required: [window, max_tokens, max_cost_usd]
              properties:
                window: {$ref: "#/components/schemas/Window"}
                max_tokens: {$ref: "#/components/schemas/Count"}
                max_cost_usd: {$ref: "#/components/schemas/Amount"}
            max_tokens_per_request: {$ref: "#/components/schemas/Count"}
            max_requests_per_minute: {$ref: "#/components/schemas/Count"}
        storage:
          type: object
          required: [max_memory_bytes]
          properties:
            max_memory_bytes: {$ref: "#/components/schemas/Count"}
            max_file_bytes: {$ref: "#/components/schemas/Count"}
    QuotaPut:
      type: object
      required: [quota_config]
      properties:
        quota_config:
          type: object
          properties:
            runs:
              type: object
              properties:
                max_concurrent_runs: {$ref: "#/components/schemas/Count"}
                run_create_qps: {$ref: "#/components/schemas/Amount"}
                run_create_burst: {$ref: "#/components/schemas/Count"}
                max_waiting_runs: {$ref: "#/components/schemas/Count"}
            tools:
              type: object
              properties:
                tool_calls_per_minute: {$ref: "#/components/schemas/Count"}
            models:
              type: object
              properties:
                token_budget:
                  type: object
                  nullable: true
                  required: [window]
                  properties:
                    window: {$ref: "#/components/schemas/Window"}
                    max_tokens: {$ref: "#/components/schemas/Count"}
                    max_cost_usd: {$ref: "#/components/schemas/Amount"}
                max_tokens_per_request: {$ref: "#/components/schemas/Count"}
                max_requests_per_minute: {$ref: "#/components/schemas/Count"}
            storage:
              type: object
              properties:
                max_memory_bytes: {$ref: "#/components/schemas/Count"}
                max_file_bytes: {$ref: "#/components/schemas/Count"}
    QuotaAnswer:
      type: object
      required: [quota_config, tenant_id, correlation_id]
      properties:
        quota_config: {$ref: "#/components/schemas/Quotas"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Tenant:
      type: object
      required:
        - tenant_id
        - name
        - status
        - plan_tier
        - created_at
        - updated_at
        - default_policy_id
        - entitlements
        - quotas
        - metadata
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string}
        status: {type: string, enum: [active, disabled]}
        plan_tier: {type: string, enum: [demo, standard, enterprise]}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        default_policy_id: {$ref: "../common.yaml#/components/schemas/Name"}
        entitlements:
          type: object
          description: null sets no further limit; an empty list allows nothing.
          required: [model_tiers_allowed, model_backends_allowed, tool_ids_allowed]
          properties:
            model_tiers_allowed: {type: array, nullable: true, items: {$ref: "#/components/schemas/ModelTier"}}
            model_backends_allowed: {type: array, nullable: true, items: {type: string}}
            tool_ids_allowed: {type: array, nullable: true, items: {$ref: "#/components/schemas/ToolId"}}
        quotas: {$ref: "#/components/schemas/Quotas"}
        metadata:
          type: object
          required: [tags, billing_account]
          properties:
            tags: {type: array, items: {type: string}}
            billing_account: {type: string}
        run_retention_ms: {$ref: "#/components/schemas/RunRetention"}
    TenantAnswer:
      type: object
      required: [tenant, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: "Present if an update sets a retention that deletes runs which the PostgreSQL copy may lack, or if an enabled tenant has schedules that were paused while it was disabled."}
        tenant: {$ref: "#/components/schemas/Tenant"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TenantList:
      type: object
      required: [tenants, next_cursor, tenant_id, correlation_id]
      properties:
        tenants: {type: array, items: {$ref: "#/components/schemas/Tenant"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    TenantDeletion:
      type: object
      required: [tenant_id, status, requested_at, removed_at, deleted_at, audit_head]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        status:
          type: string
          description: "`ending_runs` while its runs are canceled, `removing` when its data is gone, `deleted` when nothing is left. More may come."
        requested_at: {type: string, format: date-time}
        removed_at: {type: string, format: date-time, nullable: true}
        deleted_at: {type: string, format: date-time, nullable: true}
        audit_head:
          type: object
          nullable: true
          description: The last record of its audit log.
          required: [sequence, hash]
          properties:
            sequence: {type: integer, format: int64, minimum: 0}
            hash: {type: string, pattern: "^[0-9a-f]{64}$"}
        erase: {type: boolean, description: The deletion includes what the tenant's runs have left at its sellers in this cluster.}
        waits_for:
          type: array
          description: While `ending_runs`, the runs that have not ended, by where they are.
          items:
            type: object
            required: [runs]
            properties:
              runs: {type: integer, minimum: 1}
              peer: {type: string, description: "The organisation that works on them, or has to be told how they ended."}
              until: {type: string, format: date-time, description: When that organisation isn't waited for any more.}
        waits_for_audit_until:
          type: string
          format: date-time
          description: While `ending_runs` waits only for the copy of the audit log in PostgreSQL, when it stops waiting.
    TenantDeletionAnswer:
      type: object
      required: [tenant_deletion, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: Present if a copy in PostgreSQL remains.}
        tenant_deletion: {$ref: "#/components/schemas/TenantDeletion"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TenantDeletionList:
      type: object
      required: [tenant_deletions, next_cursor, tenant_id, correlation_id]
      properties:
        tenant_deletions: {type: array, items: {$ref: "#/components/schemas/TenantDeletion"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Keys.
    KeyCreate:
      type: object
      required: [principal_id]
      properties:
        principal_id: {$ref: "../common.yaml#/components/schemas/Name"}
        principal_type: {type: string, enum: [user, service], default: service}
        display_name: {type: string, maxLength: 256}
        agent_ids:
          type: array
          x-agentos-empty: omitted
          maxItems: 200
          items: {$ref: "../common.yaml#/components/schemas/Name"}
          description: "The agents that the role `tenant_member` may run. That role requires them, and no other takes them."
        roles:
          type: array
          nullable: true
          minItems: 1
          maxItems: 4
          description: "`tenant_service` when it is left out."
          items: {$ref: "../common.yaml#/components/schemas/Role"}
        scopes:
          type: array
          nullable: true
          description: Narrows what the roles give; all of it when it is left out.
          items: {$ref: "../common.yaml#/components/schemas/Scope"}
        policy_context:
          type: object
          description: Bounds where the data of its holder may go; never wider than the issuer's own.
          properties:
            data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
            region: {type: string, maxLength: 256}
            purpose: {type: string, maxLength: 256}
            consent_tags: {type: array, nullable: true, maxItems: 100, items: {type: string, minLength: 1, maxLength: 256}}
        expires_at: {type: string, format: date-time, nullable: true, description: Must lie ahead; never when it is left out.}
    Key:
      type: object
      required: [key_id, tenant_id, principal_id, principal_type, roles, scopes, policy_context, created_at, expires_at]
      properties:
        key_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        principal_id: {$ref: "../common.yaml#/components/schemas/Name"}
        principal_type: {type: string, enum: [user, service]}
        display_name: {type: string}
        agent_ids: {type: array, maxItems: 200, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "The agents that the role `tenant_member` may run. That role requires them, and no other takes them."}
        roles: {type: array, items: {$ref: "../common.yaml#/components/schemas/Role"}}
        scopes: {type: array, items: {$ref: "../common.yaml#/components/schemas/Scope"}}
        narrowed: {type: boolean, description: "Set if the key was issued with scopes of its own: it gets none that its roles gain later."}
        issued_by: {type: string, description: The principal that issued the key. Absent for old keys that have no record of it.}
        rotated_by: {type: array, items: {type: string}, description: The principals that got one of its current secrets by rotating it.}
        policy_context: {$ref: "../common.yaml#/components/schemas/PolicyContext"}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        expires_at: {$ref: "#/components/schemas/TimeOrNull"}
    IssuedKey:
      type: object
      required: [key_id, tenant_id, principal_id, principal_type, roles, scopes, policy_context, created_at, expires_at]
      properties:
        key_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        principal_id: {$ref: "../common.yaml#/components/schemas/Name"}
        principal_type: {type: string, enum: [user, service]}
        display_name: {type: string}
        agent_ids: {type: array, maxItems: 200, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "The agents that the role `tenant_member` may run. That role requires them, and no other takes them."}
        roles: {type: array, items: {$ref: "../common.yaml#/components/schemas/Role"}}
        scopes: {type: array, items: {$ref: "../common.yaml#/components/schemas/Scope"}}
        narrowed: {type: boolean, description: "Set if the key was issued with scopes of its own: it gets none that its roles gain later."}
        issued_by: {type: string, description: The principal that issued the key. Absent for old keys that have no record of it.}
        rotated_by: {type: array, items: {type: string}, description: The principals that got one of its current secrets by rotating it.}
        policy_context: {$ref: "../common.yaml#/components/schemas/PolicyContext"}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        expires_at: {$ref: "#/components/schemas/TimeOrNull"}
        secret: {type: string, pattern: "^aos_", description: The key itself. It is shown this once.}
    IssuedKeyAnswer:
      type: object
      required: [key, tenant_id, correlation_id]
      properties:
        key: {$ref: "#/components/schemas/IssuedKey"}
        warnings: {type: array, items: {type: string}, description: "They name a member's agents that share their memory."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RevokedKeyAnswer:
      type: object
      required: [tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: "They name what will stop, and the keys that the principal has issued."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    KeyList:
      type: object
      required: [keys, next_cursor, tenant_id, correlation_id]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/Key"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    KeyRotate:
      type: object
      properties:
        overlap_seconds: {type: integer, format: int64, minimum: 0, maximum: 2592000, default: 0, description: How long the secret that it had lives on.}

    AdminSetup:
      type: object
      required: [token_id, stack_id, host, ttl_seconds, key, files]
      properties:
        token_id: {type: string, maxLength: 32}
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        host: {type: string, description: "HOST:PORT of the new node's cluster listener."}
        ttl_seconds: {type: integer, minimum: 1, maximum: 86400}
        key: {type: string, description: "The key of the token's proofs: 32 bytes in base64."}
        files: {type: string, description: "The encrypted settings and files: at most 700 KiB, in base64."}
        file_names:
          type: array
          x-agentos-empty: omitted
          maxItems: 32
          items: {type: string, maxLength: 255}
          description: "For the audit log; at most 255 bytes each."
    AdminRekey:
      type: object
      required: [seal_key]
      properties:
        seal_key: {type: string, description: "The new seal key: 32 bytes in base64."}
        force: {type: boolean, description: "Abandon another announced key, and proceed although a peer can't follow a new CA, or the CA is a company's."}
        issue_join_secret: {type: boolean, description: "Return a new join secret of this node, unless `join_secret_id` is one of the new key."}
        join_secret_id: {type: string, description: The id of the node's present join secret.}
    AdminRekeyAnswer:
      type: object
      required: [fingerprint, loaded, correlation_id]
      properties:
        fingerprint: {type: string, description: Of the new seal key.}
        loaded: {type: boolean, description: The node's own settings yield the key.}
        join_secret: {type: string, description: A secret with which this node can join again. It is returned only once.}
        correlation_id: {type: string}
    AdminSetupCreated:
      type: object
      required: [expires_at, correlation_id]
      properties:
        expires_at: {type: string, format: date-time}
        expected_hosts: {type: array, items: {type: string}, description: "The hosts of the tokens that have neither expired nor been superseded."}
        correlation_id: {type: string}
    AdminRecover:
      type: object
      properties:
        revoke_others: {type: boolean, default: false, description: "Revoke all other keys that have the scope platform:admin, in all tenants."}
    AdminRecovered:
      type: object
      required: [key, others, revoked, correlation_id]
      properties:
        key: {$ref: "#/components/schemas/IssuedKey"}
        others: {type: array, items: {$ref: "#/components/schemas/Key"}, description: "The other keys with the scope platform:admin that are still valid."}
        revoked: {type: array, items: {$ref: "../common.yaml#/components/schemas/Id"}, description: The ids of the keys that were revoked.}
        correlation_id: {type: string}

    # Audit.
    AuditRecord:
      type: object
      required:
        - audit_id
        - sequence
        - time
        - tenant_id
        - principal
        - action
        - resource
        - outcome
        - correlation_id
        - prev_hash
        - hash
      properties:
        audit_id: {$ref: "../common.yaml#/components/schemas/Id"}
        sequence: {type: integer, format: int64, minimum: 1, description: Its place in the chain.}
        time: {$ref: "../common.yaml#/components/schemas/Time"}
        tenant_id: {type: string, description: Empty in the platform's own chain.}
        principal: {type: string, description: "Who; `anonymous` when nobody was proven, `principal@trust_domain` for a peer's."}
        action: {type: string, description: "What, such as `run.create`; `http.get` and the like for a call that was refused."}
        resource: {type: string, description: "On what, such as `run/run_…`."}
        outcome: {type: string, description: "`ok`, or the error's code."}
        correlation_id: {type: string}
        peer: {type: string, description: The trust domain that it came from.}
        policy: {type: string}
        details: {type: object, additionalProperties: true}
        count: {type: integer, minimum: 2, description: So many equal refusals in one record.}
        prev_hash: {type: string, pattern: "^[0-9a-f]{64}$"}
        hash: {type: string, pattern: "^[0-9a-f]{64}$"}
    AuditList:
      type: object
      required: [records, next_cursor, head, tenant_id, correlation_id]
      properties:
        records: {type: array, items: {$ref: "#/components/schemas/AuditRecord"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        head:
          type: object
          description: The end of the chain.
          required: [sequence, hash]
          properties:
            sequence: {type: integer, format: int64, minimum: 0}
            hash: {type: string, pattern: "^[0-9a-f]{64}$"}
        ca_fingerprint:
          type: string
          pattern: "^[0-9a-f]{64}$"
          description: SHA-256 of the CA certificate whose nodes sign for records that were deleted because of their age.
        former_ca_fingerprints:
          type: array
          items: {type: string, pattern: "^[0-9a-f]{64}$"}
          description: "Those of CAs that the organisation has replaced, and whose nodes may have signed before. Missing if there are none."
        omitted_actions:
          type: array
          items: {type: string}
          description: The prefixes of the actions that a viewer may not read in a tenant's log. Missing if the caller reads the whole log.
        warnings: {type: array, items: {type: string}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    AuditRetentionPut:
      type: object
      required: [audit_retention]
      properties:
        audit_retention:
          type: object
          properties:
            retention_ms: {$ref: "#/components/schemas/AuditRetentionPeriod"}
    AuditRetentionPeriod:
      type: integer
      format: int64
      nullable: true
      minimum: 1000
      maximum: 3155760000000
      description: How long audit records are kept, in milliseconds; null means for ever.
    AuditRetentionAnswer:
      type: object
      required: [audit_retention, tenant_id, correlation_id]
      properties:
        audit_retention:
          type: object
          required: [chain, retention_ms]
          properties:
            chain: {type: string, description: "A tenant's id, or `platform`."}
            retention_ms: {$ref: "#/components/schemas/AuditRetentionPeriod"}
        warnings: {type: array, items: {type: string}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # The cluster.
    ClusterAnswer:
      type: object
      required: [cluster, tenant_id, correlation_id]
      properties:
        cluster: {$ref: "#/components/schemas/Cluster"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Cluster:
      type: object
      required:
        - cluster_id
        - store_epoch
        - store_version
        - leader
        - term
        - applied_index
        - version
        - can_sign
        - members
        - warnings
      properties:
        cluster_id: {type: string}
        organization: {type: string, description: The organisation that the cluster belongs to.}
        store_epoch: {type: string, description: Changes when the store is restored from a backup.}
        store_version: {type: integer, description: The version of the store's form that is in use.}
        leader: {type: string, nullable: true, description: A stack_id; null while this node follows no leader.}
        reported_leader: {type: string, description: The leader that other members follow while `leader` is null. Missing otherwise.}
        term: {type: integer, format: int64, minimum: 0}
        applied_index: {type: integer, format: int64, minimum: 0}
        version: {type: string, description: Of this node's binary.}
        can_sign: {type: boolean, description: This node can sign the certificates of those who join.}
        members: {type: array, items: {$ref: "#/components/schemas/ClusterMember"}}
        warnings: {type: array, items: {type: string}, description: "About the cluster, its members, the leader's background tasks, and the node that is asked."}
        upgrade: {$ref: "#/components/schemas/ClusterUpgrade"}
        run_storage: {$ref: "#/components/schemas/RunStorage"}
        postgres_copy: {$ref: "#/components/schemas/PostgresCopy"}
        drill:
          type: object
          description: Present if the cluster was restored or recovered as a drill.
          required: [allow]
          properties:
            allow: {type: array, items: {type: string}, description: "What the drill may use, such as `models`."}
        ca: {$ref: "#/components/schemas/ClusterCA"}
        seal_key: {$ref: "#/components/schemas/ClusterSealKey"}
    ClusterSealKey:
      type: object
      description: The fingerprints of the keys that encrypt the cluster's secrets. Missing while this node doesn't know them.
      required: [fingerprint, former, exposed, old_node_keys]
      properties:
        fingerprint: {type: string, description: Of the key in use.}
        former:
          type: array
          description: "The keys that were replaced, the latest first. Only a backup from before `replaced_at` needs one."
          items:
            type: object
            required: [fingerprint, replaced_at]
            properties:
              fingerprint: {type: string}
              replaced_at: {type: string, format: date-time, pattern: "Z$"}
        next:
          type: object
          description: The announced key. Missing if there is none.
          required: [fingerprint, waits_for]
          properties:
            fingerprint: {type: string}
            waits_for: {type: array, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "Members that lack the key, or don't respond."}
        exposed: {type: array, items: {type: string}, description: "What a former key still decrypts, and the leader is replacing: `ca` and `gossip_key`."}
        old_node_keys: {type: array, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: Members whose private key from before the switch still admits them.}
    ClusterSecretList:
      type: object
      required: [secrets, correlation_id]
      properties:
        secrets: {type: array, items: {$ref: "#/components/schemas/ListedSecret"}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ListedSecret:
      type: object
      required: [kind, id, exposed, replace]
      properties:
        tenant_id: {type: string, description: Missing for a secret of the whole cluster.}
        kind: {type: string, description: "Such as `admin_key`, `backend_key` or `webhook`. More kinds may come."}
        id: {type: string, description: Of the record or the setting that has the secret.}
        count: {type: integer, description: The number of personal logins that the row stands for.}
        exposed: {type: boolean, description: Whoever had the machines before the seal key was last replaced may know the secret.}
        replace: {type: string, description: How to replace the secret.}
    ClusterCA:
      type: object
      description: The CA that signs the certificates of the organisation's nodes. Missing while this node doesn't know it.
      required: [fingerprint, expires_at, former]
      properties:
        fingerprint: {type: string, description: SHA-256 of its certificate.}
        expires_at: {type: string, format: date-time, pattern: "Z$"}
        former:
          type: array
          description: "Those that it has replaced, the latest first."
          items:
            type: object
            required: [fingerprint, replaced_at, retired_at]
            properties:
              fingerprint: {type: string}
              replaced_at: {type: string, format: date-time, pattern: "Z$"}
              retired_at: {type: string, format: date-time, pattern: "Z$", nullable: true, description: Null while its certificates are accepted.}
        waits_for:
          type: object
          description: "Who doesn't use the new CA yet. Missing if no former one is trusted; that ends when both lists are empty, or else at `retires_at`."
          required: [members, peerings]
          properties:
            members: {type: array, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "Members without a certificate of it, also those that don't answer."}
            peerings: {type: array, maxItems: 100, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "Active peerings whose other side hasn't said yet that it knows it."}
        retires_at: {type: string, format: date-time, pattern: "Z$"}
        retired_accepted_by: {type: array, maxItems: 100, items: {type: string}, description: "The organisations whose peering, as far as is known, still accepts a retired CA. Missing if there are none."}
    CARotation:
      type: object
      properties:
        force: {type: boolean, default: false, description: "Go on although peers can't follow. They refuse this organisation's nodes until they have been upgraded."}
    RunStorage:
      type: object
      description: How much disk runs take on this node, about.
      required: [bytes, kept_for_ever]
      properties:
        bytes: {type: integer, format: int64, minimum: 0}
        kept_for_ever:
          type: array
          maxItems: 10
          description: The largest tenants without `run_retention_ms`.
          items:
            type: object
            required: [tenant_id, bytes]
            properties:
              tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
              bytes: {type: integer, format: int64, minimum: 0}
    ClusterUpgrade:
      type: object
      required: [final, store_version, behind, reversible_until]
      properties:
        final: {type: boolean, description: "The store is at the highest version that any member supports, so no earlier release can read it."}
        store_version: {type: integer, description: The highest that any member supports.}
        behind: {type: array, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "The members that don't support `store_version` yet, also those that are down."}
        reversible_until: {type: string, format: date-time, pattern: "Z$", nullable: true, description: "When the store's version rises by itself, and the way back ends. Null if it won't: it is final, or members are behind."}
    ClusterMember:
      type: object
      required:
        - stack_id
        - role
        - status
        - state
        - region
        - api_url
        - cluster_addr
        - version
        - store_version
        - last_contact_ms
        - applied_index
        - lag
        - hash
      properties:
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        role: {type: string, enum: [voter, nonvoter, joining]}
        status: {type: string, enum: [alive, suspect, dead, left]}
        state: {type: string, enum: [active, draining]}
        region: {type: string}
        api_url: {type: string}
        cluster_addr: {type: string}
        version: {type: string}
        store_version: {type: integer, description: The highest that its binary can do.}
        last_contact_ms: {type: integer, format: int64, minimum: 0, nullable: true, description: Since this node had contact with it; null is never.}
        applied_index: {type: integer, format: int64, minimum: 0}
        lag: {type: integer, format: int64, minimum: 0, description: How many entries it is behind the most advanced member that responds.}
        problem: {type: string, description: "Why it can't serve. Missing if it can, or is drained."}
        hash: {type: string, description: "Of its state, to compare with others' at the same `applied_index`."}
        diverged: {type: boolean, description: "True if it has stopped serving, because its data differs from the cluster's. Missing otherwise."}
        disk_free_bytes: {type: integer, format: int64, minimum: 1, description: Free space of the disk with its store. Missing if it isn't known.}
        certificate_expires_at: {type: string, format: date-time, description: "The end of its certificate, which it renews long before. Missing if it isn't known."}
        transfer:
          type: object
          description: The copy of the store that the leader sends to it. Missing if it needs none, or if the leader doesn't say.
          required: [sent_bytes, total_bytes]
          properties:
            sent_bytes: {type: integer, format: int64, minimum: 0}
            total_bytes: {type: integer, format: int64, minimum: 0}
            problem: {type: string, description: "Why the copy doesn't proceed, if it doesn't. The leader keeps trying."}
    LeaderTransfer:
      type: object
      properties:
        stack_id: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: The member that is to lead; any that can when it is left out.}
    MemberAnswer:
      type: object
      required: [member, tenant_id, correlation_id]
      properties:
        member: {$ref: "#/components/schemas/Member"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Member:
      type: object
      required:
        - stack_id
        - server_id
        - public_key
        - state
        - region
        - version
        - cluster_addr
        - gossip_addr
        - api_url
        - federation_url
        - joined_at
        - updated_at
      properties:
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        server_id: {type: string, description: The stack_id and the incarnation of its data directory.}
        public_key: {type: string, description: "SHA-256 of its public key, in hex."}
        state: {type: string, enum: [active, draining, removed]}
        region: {type: string}
        version: {type: string}
        git_sha: {type: string, description: "Of its binary, as `built_at`."}
        built_at: {type: string}
        store_version: {type: integer}
        cluster_addr: {type: string}
        gossip_addr: {type: string}
        api_url: {type: string}
        federation_url: {type: string}
        joined_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        upgraded_at: {$ref: "../common.yaml#/components/schemas/Time"}
    JoinTokenCreate:
      type: object
      properties:
        ttl_seconds: {type: integer, format: int64, minimum: 0, maximum: 2592000, default: 3600, description: 0 is the default.}
        uses: {type: integer, minimum: 0, maximum: 1000, default: 1, description: How many nodes it lets in; 0 is the default.}
    JoinTokenAnswer:
      type: object
      required: [join_token, tenant_id, correlation_id]
      properties:
        join_token:
          type: object
          required: [token_id, expires_at, uses, ca_fingerprint, addresses]
          properties:
            token_id: {type: string}
            token: {type: string, description: It is shown this once.}
            expires_at: {$ref: "../common.yaml#/components/schemas/Time"}
            uses: {type: integer, minimum: 1}
            ca_fingerprint: {type: string, pattern: "^[0-9a-f]{64}$", description: SHA-256 of the certificate that a joining node pins.}
            addresses: {type: array, items: {type: string}, description: Where it can be used.}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    JoinSecretCreate:
      type: object
      required: [nodes]
      properties:
        nodes:
          type: array
          minItems: 1
          maxItems: 100
          items: {$ref: "../common.yaml#/components/schemas/Name"}
          description: The stack ids of the nodes that may join with it.
    JoinSecret:
      type: object
      required: [secret_id, nodes, created_at]
      properties:
        secret_id: {type: string}
        secret: {type: string, description: It is shown this once.}
        nodes: {type: array, items: {$ref: "../common.yaml#/components/schemas/Name"}}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        revoked_at: {$ref: "../common.yaml#/components/schemas/Time"}
    JoinSecretAnswer:
      type: object
      required: [join_secret, tenant_id, correlation_id]
      properties:
        join_secret: {$ref: "#/components/schemas/JoinSecret"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    JoinSecretList:
      type: object
      required: [join_secrets, next_cursor, tenant_id, correlation_id]
      properties:
        join_secrets: {type: array, items: {$ref: "#/components/schemas/JoinSecret"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    # Backends and prices.
    BackendList:
      type: object
      required: [backends, next_cursor, tenant_id, correlation_id]
      properties:
        backends:
          type: array
          items:
            type: object
            required: [name, healthy]
            properties:
              name: {type: string}
              healthy: {type: boolean}
              reason: {type: string, description: Why it is not.}
              failing_models: {type: array, items: {type: string}, description: "The ids of the models that fail, if the backend is unhealthy only because of them."}
              kind: {type: string, description: "As in `Backend`; `builtin` for what is part of the node."}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Backend:
      type: object
      required: [name, kind, url, source, key, model_settings, models]
      properties:
        name: {type: string}
        kind: {type: string, description: "The service, or the software of the server."}
        url: {type: string}
        region: {type: string}
        source: {type: string, enum: [connected, settings], description: "`settings`: from the settings of this node, which alone has it."}
        key: {type: string, enum: [sealed, file, command, none], description: "Where the key is: encrypted in the store, in a file on each node, printed by a command of each node, or nowhere. The key itself is never shown."}
        key_file: {type: string}
        key_command: {type: string, description: The name of the command that prints the key.}
        header_names: {type: array, items: {type: string}, description: The names of the extra headers. Their values are never shown.}
        ca_pem: {type: string, description: The certificates of the backend's private CA.}
        idle_timeout_ms: {type: integer, format: int64, minimum: 1}
        model_settings: {type: object, additionalProperties: {$ref: "#/components/schemas/ModelSettings"}}
        models: {type: array, items: {$ref: "#/components/schemas/BackendModel"}}
        tenants:
          type: array
          nullable: true
          x-agentos-null: never-returned
          items: {type: string}
          description: The tenants to which it belongs. Absent if it is shared.
        exclusive: {type: boolean, description: No tenant but its `tenants` can use it.}
        other_tenants: {type: array, items: {type: string}, description: Only in the answer to a put. The other tenants that can use it.}
        embedding_models:
          type: object
          additionalProperties: {type: string}
          description: Only in the answer to a put. For each of its tenants that has one, the connected model that embeds its memory.
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
    BackendModel:
      type: object
      required: [model_id, provider, capabilities]
      properties:
        model_id: {type: string, description: "The full name, with the backend."}
        provider: {type: string, description: "The backend's name."}
        capabilities: {type: array, items: {type: string}, description: "`chat`, `embed`."}
        unsupported_inputs: {type: array, minItems: 1, items: {type: string}, description: "Of `image`, `file` and `tools`, those that the model is known not to take; more may come. Others may be refused, too."}
        max_output_tokens: {type: integer, format: int64, minimum: 1, description: Absent when nobody knows.}
        context_window_tokens: {type: integer, format: int64, minimum: 1, description: Absent when nobody knows.}
        tiers: {type: array, items: {type: string}, description: The tiers that it serves.}
        price:
          type: object
          description: What calls are charged, without cache or long context.
          required: [input_usd_per_million, output_usd_per_million]
          properties:
            input_usd_per_million: {type: number, minimum: 0}
            output_usd_per_million: {type: number, minimum: 0}
        replaces: {type: string, description: "The full name of the retired model in whose place this one serves the automatic tiers at the node that responds."}
        unpriced: {type: boolean, description: "True if no price is known for the model. A call is charged by the cost or the model that its response names, or else the default price."}
    ModelSettings:
      type: object
      description: What an operator says about a model. It wins over what the server and the public lists say.
      properties:
        capabilities: {type: array, nullable: true, x-agentos-null: never-returned, items: {type: string, enum: [chat, embed]}}
        context_window_tokens: {type: integer, format: int64, minimum: 0}
        max_output_tokens: {type: integer, format: int64, minimum: 0}
        api: {type: string, enum: [chat, responses], description: "Which of OpenAI's APIs the model is called through; chosen automatically when it is left out."}
        extra_body:
          type: object
          x-agentos-empty: omitted
          additionalProperties: true
          description: >-
            The provider's own fields, which are added to each chat request of the model; at most 16 KiB. The node's own fields
            win. It must not set the model, the number of answers or the output limit.
    BackendPut:
      type: object
      required: [backend]
      properties:
        backend:
          type: object
          properties:
            kind: {type: string, description: "Left out: the stored kind if `url` is left out too; otherwise the service that is called like the backend, or else `openai`, which fits every server that speaks OpenAI's format."}
            url: {type: string, description: "The part before `/chat/completions`. Left out: the usual one of the kind. A stored private server stays if the put has credentials or no `kind`; credentials with another `kind` then need a `url`."}
            region: {type: string}
            key: {type: string, nullable: true, description: "Is encrypted and never shown. Left out: the key before it, if the server is the same; an empty text removes it."}
            key_file: {type: string, description: "In the place of `key`: the absolute path of a file with the key, on every node."}
            key_command: {type: string, description: "In the place of `key`: the name of a command in the nodes' `model-key-commands-file`, which also lists the URLs that may receive its key."}
            headers:
              type: object
              nullable: true
              maxProperties: 32
              additionalProperties: {type: string}
              description: "Sent with every request. The values are encrypted and never shown. Left out: the headers before it, if the server is the same; an empty object removes them."
            ca_pem: {type: string, nullable: true, description: "Certificates of authorities that are trusted for this backend beside the node's. Left out: those before it, if the server is the same; an empty text removes them."}
            exclusive: {type: boolean, nullable: true, description: "Whether only the backend's tenants can use it. With it, `tenants` replace the previous ones. Left out: true for a new backend with `tenants`; otherwise as before, and `tenants` are added."}
            idle_timeout_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "How long the server may be silent during a call; 10 minutes when left out."}
            model_settings:
              type: object
              x-agentos-empty: omitted
              additionalProperties: {$ref: "#/components/schemas/ModelSettings"}
              description: By the model's name at the backend. A name that the server doesn't list becomes a model, such as a deployment of Azure.
        tenants:
          type: array
          nullable: true
          items: {type: string}
          description: "Who may use the backend from then on, and to whom it belongs. Left out: the caller's tenant may use it. Others keep what they are entitled to, unless it is `exclusive`."
    BackendAnswer:
      type: object
      required: [backend, tenant_id, correlation_id]
      properties:
        backend: {$ref: "#/components/schemas/Backend"}
        warnings: {type: array, items: {type: string}, description: "After a put: what may be wrong."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    BackendTest:
      type: object
      properties:
        model: {type: string, description: "Its name at the backend. Left out: the first that can chat."}
    BackendTestAnswer:
      type: object
      required: [backend_test, tenant_id, correlation_id]
      properties:
        backend_test:
          type: object
          required: [name, healthy, latency_ms]
          properties:
            name: {type: string}
            healthy: {type: boolean, description: The model answered.}
            reason: {type: string, description: Why it did not.}
            model: {type: string}
            latency_ms: {type: integer, format: int64, minimum: 0}
        warnings: {type: array, items: {type: string}, description: "What the model can't do, such as calling tools."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Tier:
      type: object
      required: [tier, set, models]
      properties:
        tier: {type: string}
        set: {type: boolean, description: "An operator has decided on the models. Otherwise each connected backend serves the tier by one model."}
        models: {type: array, items: {type: string}, description: "With their backends, in the order in which they are tried."}
        chat_models: {type: array, items: {type: string}, description: "In a list, the models that chat calls use: those of `models`, or else the built-in model."}
        embedding_models: {type: array, items: {type: string}, description: "The same for embeddings."}
        canary: {$ref: "#/components/schemas/Canary"}
    Canary:
      type: object
      description: A model that is tried first for a share of the tier's chat calls.
      required: [model, percent]
      properties:
        model: {type: string, description: With its backend.}
        percent: {type: integer, minimum: 1, maximum: 100}
        by: {type: string, enum: [tenant, agent], default: tenant, description: "What the share is of. With `agent`, a call outside a run counts by its principal."}
    IssuerRule:
      type: object
      description: What tokens with certain claims may do.
      required: [name, claims, principal_claim, principal_type, roles]
      properties:
        name: {$ref: "../common.yaml#/components/schemas/Name"}
        claims:
          type: object
          description: >-
            The conditions: each of these claims has one of the values, or is a list that holds one of them; `*` stands for any. A claim
            whose name begins with a slash is a JSON pointer, such as `/realm_access/roles`.
          additionalProperties: {type: array, items: {type: string}}
        tenant_id: {type: string, description: The tenant of all these tokens.}
        tenant_claim: {type: string, description: "In the place of `tenant_id`: the claim that holds it."}
        principal_claim: {type: string, description: The claim that tells people apart.}
        principal_type: {type: string, enum: [user, service]}
        agent_ids: {type: array, maxItems: 200, items: {$ref: "../common.yaml#/components/schemas/Name"}, description: "The agents that the role `tenant_member` may run. That role requires them, and no other takes them."}
        roles: {type: array, items: {$ref: "../common.yaml#/components/schemas/Role"}}
        scopes:
          type: array
          nullable: true
          x-agentos-null: never-returned
          items: {$ref: "../common.yaml#/components/schemas/Scope"}
          description: They narrow what the roles give.
        policy_context: {$ref: "../common.yaml#/components/schemas/PolicyContext"}
    Issuer:
      type: object
      description: An identity provider whose tokens are accepted beside API keys.
      required: [issuer_id, url, audiences, rules, created_at, updated_at]
      properties:
        issuer_id: {type: string}
        url: {type: string, description: The claim `iss` of its tokens.}
        audiences: {type: array, items: {type: string}}
        ca_certificate: {type: string}
        keys_url: {type: string}
        token_file: {type: string}
        rules: {type: array, items: {$ref: "#/components/schemas/IssuerRule"}}
        login:
          type: object
          required: [client_id]
          properties:
            client_id: {type: string}
            scopes: {type: array, nullable: true, x-agentos-null: never-returned, items: {type: string}}
            console_url: {type: string}
            admin_console_url: {type: string}
            prompt: {type: string}
        mcp:
          type: object
          required: [url]
          properties:
            url: {type: string}
            scopes: {type: array, nullable: true, x-agentos-null: never-returned, items: {type: string}}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
    IssuerPut:
      type: object
      required: [issuer]
      properties:
        issuer:
          type: object
          required: [url, audiences, rules]
          properties:
            issuer_id: {type: string, description: "Left out, or the id in the path."}
            url:
              type: string
              minLength: 1
              maxLength: 1024
              description: The claim `iss` of its tokens, letter by letter. It begins with `https://`, unless the issuer is on loopback.
            audiences:
              type: array
              minItems: 1
              maxItems: 20
              items: {type: string, minLength: 1, maxLength: 1024}
              description: The values of the claim `aud` that are meant for this cluster.
            ca_certificate: {type: string, maxLength: 65536, description: "PEM certificates of the authorities of its certificate. Left out: those that the nodes' machines trust."}
            keys_url: {type: string, maxLength: 1024, description: "Where its keys are. Left out: where its discovery document says."}
            login:
              type: object
              nullable: true
              description: "Lets people sign in. Left out: only programs send its tokens."
              required: [client_id]
              properties:
                client_id: {type: string, description: One of the audiences.}
                console_url:
                  type: string
                  maxLength: 1024
                  description: "Where browsers find the console, such as `https://agentos.example.com`. Left out: people sign in at the command line alone."
                admin_console_url:
                  type: string
                  maxLength: 1024
                  description: "Where browsers find the console of the admin listener, such as `https://127.0.0.1:8424`. Left out: a sign-in there ends at `console_url`."
                scopes:
                  type: array
                  nullable: true
                  maxItems: 20
                  items: {type: string, minLength: 1, maxLength: 1024}
                  description: Beside `openid` and `profile`. Many issuers refresh a sign-in only with `offline_access`.
                prompt:
                  type: string
                  description: "`consent`, `login` or `select_account`, or several with spaces between them. Some issuers grant `offline_access` only with `consent`."
            mcp:
              type: object
              nullable: true
              description: Lets MCP clients sign in.
              required: [url]
              properties:
                url: {type: string, maxLength: 1024, description: Where clients reach `/mcp`. A token with only this audience is valid only there.}
                scopes:
                  type: array
                  nullable: true
                  maxItems: 20
                  items: {type: string, minLength: 1, maxLength: 256}
                  description: The scopes that clients request.
            token_file: {type: string, description: "Absolute path of a file, on every node, with a bearer token for reading its documents."}
            rules:
              type: array
              minItems: 1
              maxItems: 200
              description: The first one that fits a token counts. A token that fits none may do nothing.
              items:
                type: object
                required: [name, claims, roles]
                properties:
                  name: {$ref: "../common.yaml#/components/schemas/Name"}
                  claims:
                    type: object
                    minProperties: 1
                    maxProperties: 20
                    additionalProperties: {type: array, minItems: 1, maxItems: 200, items: {type: string, minLength: 1, maxLength: 1024}}
                  tenant_id: {type: string, description: Either this or `tenant_claim`.}
                  tenant_claim: {type: string, maxLength: 1024, description: Not for platform admins.}
                  principal_claim: {type: string, maxLength: 1024, default: sub}
                  principal_type: {type: string, enum: [user, service], default: user}
                  agent_ids:
                    type: array
                    x-agentos-empty: omitted
                    maxItems: 200
                    items: {$ref: "../common.yaml#/components/schemas/Name"}
                    description: "The agents that the role `tenant_member` may run. That role requires them, and no other takes them."
                  roles: {type: array, minItems: 1, maxItems: 5, items: {$ref: "../common.yaml#/components/schemas/Role"}}
                  scopes: {type: array, nullable: true, items: {$ref: "../common.yaml#/components/schemas/Scope"}}
                  policy_context: {$ref: "../common.yaml#/components/schemas/PolicyContext"}
    IssuerAnswer:
      type: object
      required: [issuer, tenant_id, correlation_id]
      properties:
        issuer: {$ref: "#/components/schemas/Issuer"}
        warnings: {type: array, items: {type: string}, description: "After a put: why its tokens can't be checked yet."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    IssuerList:
      type: object
      required: [issuers, next_cursor, tenant_id, correlation_id]
      properties:
        issuers: {type: array, items: {$ref: "#/components/schemas/Issuer"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ResourceMetadata:
      type: object
      required: [resource, authorization_servers, bearer_methods_supported]
      properties:
        resource: {type: string, description: The issuer's `mcp.url`.}
        authorization_servers: {type: array, items: {type: string}}
        scopes_supported: {type: array, items: {type: string}}
        bearer_methods_supported: {type: array, items: {type: string}}
    SignInList:
      type: object
      required: [sign_ins, correlation_id]
      properties:
        sign_ins:
          type: array
          items:
            type: object
            required: [issuer_id, url, client_id, scopes]
            properties:
              issuer_id: {type: string}
              url: {type: string, description: Its discovery document is below it.}
              client_id: {type: string}
              scopes: {type: array, items: {type: string}}
              prompt: {type: string, description: To send with the authorization request.}
              ca_certificate: {type: string, description: PEM certificates of the authorities of its certificate.}
        correlation_id: {type: string}
    WhoamiAnswer:
      type: object
      required: [auth, tenant_id, correlation_id]
      properties:
        auth: {$ref: "../common.yaml#/components/schemas/Auth"}
        key_id: {type: string, description: Of an API key.}
        expires_at: {type: string, format: date-time, description: Absent if the credential doesn't expire.}
        organization: {type: string, description: That of the cluster that answers.}
        budgets: {type: array, items: {$ref: "../common.yaml#/components/schemas/BudgetCounter"}, description: "Those of the principal, also as a user. Absent if none apply."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TokenExplain:
      type: object
      required: [token]
      properties:
        token: {type: string, minLength: 1}
    TokenExplanationAnswer:
      type: object
      required: [explanation, tenant_id, correlation_id]
      properties:
        explanation:
          type: object
          required: [accepted, rules, claims]
          properties:
            accepted: {type: boolean}
            reason: {type: string, description: Why it isn't accepted.}
            issuer_id: {type: string, description: Whose token it is; absent if that isn't proved.}
            rules:
              type: array
              description: The issuer's rules up to the one that fits.
              items:
                type: object
                required: [rule, fits]
                properties:
                  rule: {type: string}
                  fits: {type: boolean}
                  reason: {type: string}
            claims: {type: array, items: {type: string}, description: The names of the token's claims.}
            auth: {$ref: "../common.yaml#/components/schemas/Auth"}
            expires_at: {type: string, format: date-time}
        warnings: {type: array, items: {type: string}, description: "Why this node can't read the issuer's keys, if the token counts all the same."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TierPut:
      type: object
      required: [tier]
      properties:
        tier:
          type: object
          required: [models]
          properties:
            models: {type: array, items: {type: string}, description: "As in `openai/gpt-4o`, in the order in which they are tried. An empty list lets nobody use the tier."}
            canary: {$ref: "#/components/schemas/Canary"}
    TierAnswer:
      type: object
      required: [tier, tenant_id, correlation_id]
      properties:
        tier: {$ref: "#/components/schemas/Tier"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TierList:
      type: object
      required: [tiers, next_cursor, tenant_id, correlation_id]
      properties:
        tiers: {type: array, items: {$ref: "#/components/schemas/Tier"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    BackupTargetPut:
      type: object
      required: [backup_target]
      properties:
        backup_target:
          type: object
          description: "Has either `directory` or `s3`."
          properties:
            name: {type: string, description: That of the path.}
            directory: {type: string, maxLength: 1024, description: "An absolute path, the same directory on every node that may lead. It has to exist."}
            s3:
              type: object
              required: [endpoint, bucket]
              properties:
                endpoint: {type: string, maxLength: 1024, description: "`https://HOST` or `https://HOST:PORT`."}
                region: {type: string, default: us-east-1, description: "With the default, the region that the endpoint or the server names is used."}
                bucket: {type: string}
                prefix: {type: string, maxLength: 512, default: "", description: "What the names of the backups begin with, such as `acme/`."}
                access_key_id: {type: string}
                secret_access_key: {type: string, maxLength: 8192, description: "Stored encrypted and never returned. Left out, the stored one is kept, unless endpoint or access_key_id change."}
                session_token: {type: string, maxLength: 8192, description: "Of a temporary access key. It goes with `secret_access_key`, and is treated like it."}
                credentials: {type: string, enum: [environment, web_identity], description: "The leader's own credentials, in place of an access key."}
                encryption: {type: string, enum: [AES256, "aws:kms"], description: "Server-side encryption; the bucket's default when left out."}
                kms_key_id: {type: string, maxLength: 1024, description: "The key for `aws:kms`."}
            every_seconds: {type: integer, format: int64, minimum: 60, maximum: 2678400, default: 86400}
            at: {type: string, default: "00:00", description: The time of day in UTC from which the intervals are counted.}
            keep_last: {type: integer, minimum: 0, maximum: 10000, description: "How many backups are kept; 0 sets no limit. A put keeps the stored value if it omits the field. A new target without `keep_last` and `keep_days` keeps 14."}
            keep_days: {type: integer, minimum: 0, maximum: 10000, default: 0, description: For how many days they are kept; 0 sets no limit.}
            incremental: {type: boolean, default: false, description: "Store each file of the file bucket once, beside the backups, instead of in each."}
    BackupTarget:
      type: object
      required: [name, every_seconds, at, keep_last, keep_days, created_at, updated_at, last_backup, last_failure]
      properties:
        name: {type: string}
        directory: {type: string}
        s3:
          type: object
          required: [endpoint, region, bucket, prefix, access_key_id]
          properties:
            endpoint: {type: string}
            region: {type: string}
            bucket: {type: string}
            prefix: {type: string}
            access_key_id: {type: string}
            credentials: {type: string, enum: [environment, web_identity], description: "The leader's own credentials, in place of an access key."}
            encryption: {type: string, enum: [AES256, "aws:kms"], description: "Server-side encryption; the bucket's default when left out."}
            kms_key_id: {type: string, maxLength: 1024, description: "The key for `aws:kms`."}
        every_seconds: {type: integer, format: int64}
        at: {type: string}
        keep_last: {type: integer}
        keep_days: {type: integer}
        incremental: {type: boolean}
        paused: {type: boolean, description: "The cluster was restored from a backup, or has found `foreign_backup`. It writes nothing here until the target is put again, or a backup is asked for."}
        foreign_backup: {type: string, description: "A backup that another copy of this cluster has written to the target. To resume, remove it and ask for a backup."}
        progress:
          type: object
          description: How far a long backup has come in its current phase.
          required: [phase, bytes, total_bytes]
          properties:
            phase: {type: string, description: "`preparing`, `copying_files`, `writing` or `verifying`; more may come."}
            bytes: {type: integer, format: int64}
            total_bytes: {type: integer, format: int64}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        requested_at: {$ref: "../common.yaml#/components/schemas/Time"}
        last_backup:
          type: object
          nullable: true
          description: The last one that was written and read again.
          required: [name, time, bytes, index, duration_ms]
          properties:
            name: {type: string}
            time: {$ref: "../common.yaml#/components/schemas/Time"}
            bytes: {type: integer, format: int64}
            index: {type: integer, format: int64}
            duration_ms: {type: integer, format: int64}
            versioned: {type: boolean, description: "The bucket keeps deleted backups as old versions, unless a lifecycle rule removes them."}
            expiry_failure: {type: string, description: Why older backups could not be deleted afterwards.}
            expiry_conflict: {type: boolean, description: True if the cause is a conflict with another copy of the cluster.}
        last_failure:
          type: object
          nullable: true
          description: "The last attempt, if it failed. It is repeated after a minute, and then ever later, up to an hour."
          required: [time, reason, attempts]
          properties:
            time: {$ref: "../common.yaml#/components/schemas/Time"}
            reason: {type: string}
            attempts: {type: integer, description: How many have failed since the last good one.}
            incomplete_backup: {type: string, description: "The backup that the attempt has written. It has the whole store, but lacks files."}
            files_lost: {type: boolean, description: "The file bucket has lost those files, so the next attempt waits for the schedule."}
    BackupTargetAnswer:
      type: object
      required: [backup_target, tenant_id, correlation_id]
      properties:
        backup_target: {$ref: "#/components/schemas/BackupTarget"}
        warnings: {type: array, items: {type: string}, description: "After a put: why the leader can't write there."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    BackupTargetList:
      type: object
      required: [backup_targets, next_cursor, tenant_id, correlation_id]
      properties:
        backup_targets: {type: array, items: {$ref: "#/components/schemas/BackupTarget"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    FileBucketPut:
      type: object
      required: [file_bucket]
      properties:
        file_bucket:
          type: object
          required: [s3]
          properties:
            s3:
              type: object
              required: [endpoint, bucket]
              properties:
                endpoint: {type: string, maxLength: 1024, description: "`https://HOST` or `https://HOST:PORT`."}
                region: {type: string, default: us-east-1, description: "With the default, the region that the endpoint or the server names is used."}
                bucket: {type: string}
                prefix: {type: string, maxLength: 512, default: "", description: "What the names of the objects begin with, such as `acme/`."}
                access_key_id: {type: string}
                secret_access_key: {type: string, maxLength: 8192, description: "Stored encrypted and never returned. Left out, the stored one is kept, unless endpoint or access_key_id change."}
                session_token: {type: string, maxLength: 8192, description: "Of a temporary access key. It goes with `secret_access_key`, and is treated like it."}
                credentials: {type: string, enum: [environment, web_identity], description: "Each member's own credentials, in place of an access key."}
                encryption: {type: string, enum: [AES256, "aws:kms"], description: "Server-side encryption; the bucket's default when left out."}
                kms_key_id: {type: string, maxLength: 1024, description: "The key for `aws:kms`."}
            grace_period_seconds: {type: integer, format: int64, minimum: 1, maximum: 31536000, description: "How long the objects of deleted files stay. Unchanged when left out, and seven days at first."}
    FileBucketPrune:
      type: object
      required: [older_than_seconds]
      properties:
        older_than_seconds: {type: integer, format: int64, minimum: 0, maximum: 31536000, description: Only files that were deleted at least this long ago.}
    FileBucket:
      type: object
      required: [s3, folder, files, bytes, embedded_files, unfinished_uploads, pending_deletions, created_at, updated_at]
      properties:
        s3:
          type: object
          required: [endpoint, region, bucket, prefix, access_key_id]
          properties:
            endpoint: {type: string}
            region: {type: string}
            bucket: {type: string}
            prefix: {type: string}
            access_key_id: {type: string}
            credentials: {type: string, enum: [environment, web_identity], description: "Each member's own credentials, in place of an access key."}
            encryption: {type: string, enum: [AES256, "aws:kms"], description: "Server-side encryption; the bucket's default when left out."}
            kms_key_id: {type: string, maxLength: 1024, description: "The key for `aws:kms`."}
        folder: {type: string, description: "Follows the prefix in the names of this cluster's objects."}
        files: {type: integer, description: Files in the bucket.}
        bytes: {type: integer, format: int64, description: Their size.}
        embedded_files: {type: integer, description: Files that the members store.}
        unfinished_uploads: {type: integer, description: Uploads and moves that are in progress or were interrupted.}
        pending_deletions: {type: integer, description: Deleted files and uploads whose objects are still there.}
        reclaimable_bytes: {type: integer, format: int64, description: "Their size. A broken upload counts with its announced size, or else 16 MiB."}
        grace_period_seconds: {type: integer, format: int64, description: How long their objects stay.}
        removal_suspended: {type: boolean, description: "Another copy of the cluster may use the bucket, so no object is removed until the next put."}
        more_to_prune: {type: boolean, description: "Only in the response to a prune that has to be repeated."}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
    FileBucketAnswer:
      type: object
      required: [file_bucket, tenant_id, correlation_id]
      properties:
        file_bucket: {$ref: "#/components/schemas/FileBucket"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    PostgresCopy:
      type: object
      description: The copy of runs in PostgreSQL. Missing without a database.
      required: [backfill, backfilled_runs, content, backlog, lag_ms, held_runs, refused_runs, refused]
      properties:
        backfill: {type: string, description: "`off`, `waiting`, `running` or `complete`."}
        backfilled_runs: {type: integer, format: int64, description: The stored runs that the backfill has processed.}
        content: {type: boolean, description: Inputs and outputs are copied too.}
        backlog: {type: integer, format: int64, description: The new runs that wait to be copied.}
        lag_ms: {type: integer, format: int64, description: How long the oldest run of the backlog has waited.}
        held_runs: {type: integer, format: int64, description: The expired runs that retention keeps because the database may lack them.}
        refused_runs: {type: integer, format: int64, description: "The runs that could not be copied in full, counted up to 10,000."}
        refused: {type: array, items: {$ref: "#/components/schemas/PostgresRefusal"}, description: The first ten refused runs.}
        runs_missing: {type: boolean, description: The database lacks runs that retention has deleted.}
        last_error: {$ref: "#/components/schemas/PostgresError"}
    PostgresRefusal:
      type: object
      required: [tenant_id, run_id, reason]
      properties:
        tenant_id: {type: string}
        run_id: {type: string}
        reason: {type: string}
    PostgresError:
      type: object
      description: The current leader's last failure to copy runs.
      required: [message, time, resolved]
      properties:
        message: {type: string}
        time: {type: string, format: date-time}
        resolved: {type: boolean, description: A later attempt has succeeded.}
    PostgresRelease:
      type: object
      required: [runs]
      properties:
        runs: {type: string, enum: [refused, uncopied, missing], description: "`uncopied` selects the refused runs and all other runs that have ended so far. `missing` releases no run, and only ends `runs_missing`."}
        run_id: {type: string, description: Selects one refused run. Only with `refused`.}
    PostgresResolution:
      type: object
      required: [refused_runs, tenant_id, correlation_id]
      properties:
        refused_runs: {type: integer, format: int64}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    PricePut:
      type: object
      required: [prices]
      properties:
        prices:
          type: object
          required: [default]
          properties:
            as_of: {type: string, format: date-time, nullable: true, description: Of when the prices are; now when it is left out.}
            models:
              type: object
              nullable: true
              description: By `backend/model`, of 1 to 256 bytes; with `*` at its end, all that begin so. The longest counts. LiteLLM's public list may stand here as it is.
              maxProperties: 10000
              additionalProperties:
                type: object
                description: An entry that lacks the price of input or of output is refused, unless it is one of LiteLLM's list. Only such an entry may have further fields.
                properties:
                  input_usd_per_million: {type: number, minimum: 0, maximum: 1000000, description: Required unless `input_cost_per_token` is given.}
                  cached_input_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As other input when it is left out.}
                  cache_write_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As other input when it is left out.}
                  output_usd_per_million: {type: number, minimum: 0, maximum: 1000000, description: Required unless `output_cost_per_token` is given.}
                  long_context:
                    type: array
                    nullable: true
                    maxItems: 8
                    description: Prices of whole calls with more input than that, by ascending length.
                    items:
                      type: object
                      required: [above_input_tokens]
                      properties:
                        above_input_tokens: {type: integer, format: int64, minimum: 1}
                        input_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As in shorter calls when it is left out.}
                        cached_input_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As in shorter calls when it is left out.}
                        cache_write_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As in shorter calls when it is left out.}
                        output_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As in shorter calls when it is left out.}
                  mode: {type: string, nullable: true, description: "What the model does, as LiteLLM's list has it."}
                  litellm_provider: {type: string, nullable: true, description: "The backend of an entry of LiteLLM's list whose name has none."}
                  input_cost_per_token: {$ref: "#/components/schemas/TokenPrice"}
                  cache_read_input_token_cost: {$ref: "#/components/schemas/TokenPrice"}
                  cache_creation_input_token_cost: {$ref: "#/components/schemas/TokenPrice"}
                  output_cost_per_token: {$ref: "#/components/schemas/TokenPrice"}
                  input_cost_per_token_above_128k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_read_input_token_cost_above_128k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_creation_input_token_cost_above_128k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  output_cost_per_token_above_128k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  input_cost_per_token_above_200k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_read_input_token_cost_above_200k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_creation_input_token_cost_above_200k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  output_cost_per_token_above_200k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  input_cost_per_token_above_256k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_read_input_token_cost_above_256k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_creation_input_token_cost_above_256k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  output_cost_per_token_above_256k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  input_cost_per_token_above_272k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_read_input_token_cost_above_272k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  cache_creation_input_token_cost_above_272k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  output_cost_per_token_above_272k_tokens: {$ref: "#/components/schemas/TokenPrice"}
                  tiered_pricing:
                    type: array
                    nullable: true
                    description: "Prices by the length of the input, as LiteLLM's list has them."
                    items:
                      type: object
                      properties:
                        range: {type: array, nullable: true, items: {type: number}, description: The shortest and the longest input.}
                        input_cost_per_token: {$ref: "#/components/schemas/TokenPrice"}
                        cache_read_input_token_cost: {$ref: "#/components/schemas/TokenPrice"}
                        cache_creation_input_token_cost: {$ref: "#/components/schemas/TokenPrice"}
                        output_cost_per_token: {$ref: "#/components/schemas/TokenPrice"}
            default:
              type: object
              description: The price of models whose price is not known otherwise; it can't be nothing.
              required: [input_usd_per_million, output_usd_per_million]
              properties:
                input_usd_per_million: {type: number, minimum: 0, exclusiveMinimum: true, maximum: 1000000}
                cached_input_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As other input when it is left out.}
                cache_write_usd_per_million: {type: number, minimum: 0, maximum: 1000000, nullable: true, description: As other input when it is left out.}
                output_usd_per_million: {type: number, minimum: 0, exclusiveMinimum: true, maximum: 1000000}
    TokenPrice:
      type: number
      minimum: 0
      maximum: 1
      nullable: true
      description: "In US dollars for one token, as LiteLLM's public list has it."
    Price:
      type: object
      required: [input_usd_per_million, cached_input_usd_per_million, output_usd_per_million]
      properties:
        input_usd_per_million: {type: number, minimum: 0}
        cached_input_usd_per_million: {type: number, minimum: 0}
        cache_write_usd_per_million: {type: number, minimum: 0, description: The same as other input when it is absent.}
        output_usd_per_million: {type: number, minimum: 0}
        long_context:
          type: array
          description: Prices of whole calls with more input than that, by ascending length.
          items:
            type: object
            required: [above_input_tokens, input_usd_per_million, cached_input_usd_per_million, output_usd_per_million]
            properties:
              above_input_tokens: {type: integer, format: int64}
              input_usd_per_million: {type: number, minimum: 0}
              cached_input_usd_per_million: {type: number, minimum: 0}
              cache_write_usd_per_million: {type: number, minimum: 0, description: The same as other input when it is absent.}
              output_usd_per_million: {type: number, minimum: 0}
    PriceAnswer:
      type: object
      required: [prices, tenant_id, correlation_id]
      properties:
        prices:
          type: object
          required: [as_of, models, default]
          properties:
            as_of: {$ref: "../common.yaml#/components/schemas/Time"}
            models:
              type: object
              additionalProperties: {$ref: "#/components/schemas/Price"}
            default: {$ref: "#/components/schemas/Price"}
        warnings: {type: array, items: {type: string}, description: "After a put: which entries were left out."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
