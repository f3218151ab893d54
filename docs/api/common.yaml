openapi: 3.0.3
info:
  title: AgentOS v1.02, what all three documents share
  version: "1.02"
  description: >-
    Errors, headers, parameters and the identity of a caller. The documents of Stack A, Stack B and federation refer to this
    one; it has no operations of its own.
paths: {}
components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: An API key (`aos_…`), or a token of an issuer that the cluster knows. The tenant comes from it.
    apiKey:
      type: apiKey
      in: header
      name: X-API-Key
      description: An API key (`aos_…`).
    peer:
      type: http
      scheme: bearer
      bearerFormat: JWT
      description: >-
        The federation listener only. TLS 1.3 with a client certificate from the peering's bundle, and for what acts for a tenant
        a token of at most 60 s that is bound to the certificate.

  parameters:
    TenantHeader:
      name: X-Tenant-Id
      in: header
      description: "Must be the credential's own tenant. Only a platform admin's service principal may name another, or a holder of platform:read in the operations of viewers. At most once."
      schema: {$ref: "#/components/schemas/Name"}
    Prefer:
      name: Prefer
      in: header
      description: >-
        `wait=SECONDS` (RFC 7240) holds the answer until the run has ended or waits for a person, for at most that time and
        at most an hour. It needs `runs:read`. A node may answer sooner, so check the run's status.
      schema: {type: string}
      example: wait=30
    CorrelationHeader:
      name: X-Correlation-Id
      in: header
      description: Kept when it is well formed, and given back; otherwise one is made.
      schema: {type: string}
    Traceparent:
      name: traceparent
      in: header
      description: W3C Trace Context. An invalid one is replaced, never refused.
      schema: {type: string}
    IndexHeader:
      name: X-AgentOS-Index
      in: header
      description: The answer is at least as new as this index of the store, as an earlier answer gave it.
      schema: {type: integer, format: int64, minimum: 0}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: >-
        The answer is kept for at least 24 h, and given again (200, `Idempotent-Replayed: true`) when the same principal sends
        the same request with the same key. Another body under the key is refused with 409 `conflict`.
      schema: {type: string, minLength: 1, maxLength: 256}
    IfMatch:
      name: If-Match
      in: header
      description: The `ETag` of an earlier answer, or `*`. Unless the definition is still as it was then, nothing changes, and the answer is 412.
      schema: {type: string, maxLength: 1024}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: "`*` only makes a new one: if there is one already, the answer is 412."
      schema: {type: string, enum: ["*"]}
    Consistency:
      name: consistency
      in: query
      description: >-
        `default` serves the node's own copy, at least as new as what this caller wrote at this node; `stale` also serves
        without a leader; `linearizable` is as new as anything that was acknowledged before the request.
      schema: {type: string, enum: [default, stale, linearizable], default: default}
    Limit:
      name: limit
      in: query
      description: How many at most. A page of large items ends early; only a null `next_cursor` ends the list.
      schema: {type: integer, minimum: 1, maximum: 500, default: 50}
    Cursor:
      name: cursor
      in: query
      description: The `next_cursor` of the page before; opaque, and good for the same tenant and filter only.
      schema: {type: string}

  headers:
    PreferenceApplied:
      description: "`wait=SECONDS`, if the node has waited as `Prefer` asked."
      schema: {type: string}
    RequestId:
      description: Of this one exchange.
      required: true
      schema: {type: string}
    CorrelationId:
      description: Of everything that belongs together; in the body too.
      required: true
      schema: {type: string}
    Index:
      description: Where the answering node's copy of the store stands.
      required: true
      schema: {type: integer, format: int64, minimum: 0}
    TenantId:
      description: The tenant of the credential; absent where none was given.
      schema: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$"}
    Stale:
      description: The answer may be older than what was acknowledged, as there is no leader or `stale` was asked for.
      schema: {type: string, enum: ["true"]}
    AnthropicRequestId:
      description: For Anthropic's clients, the value of `X-Request-Id`.
      schema: {type: string}
    ShouldRetry:
      description: For the clients of model APIs, whether to repeat the request.
      schema: {type: boolean}
    IgnoredFields:
      description: The fields of the request's body that a compatible API has ignored, or that a route has withheld, by their paths and separated by commas.
      schema: {type: string}
    Edition:
      description: Names the definition as it is now, for `If-Match`. Absent if it can't be changed.
      schema: {type: string}
    Replayed:
      description: The answer is the one that was given to this idempotency key before.
      schema: {type: string, enum: ["true"]}
    RetryAfter:
      description: Seconds to wait before trying again.
      schema: {type: integer, minimum: 0}
    Authenticate:
      description: Which credentials are taken.
      schema: {type: string}

  responses:
    BadRequest:
      description: >-
        `invalid_request`: a field is missing, of the wrong type or out of range; `details.field` names it.
        `context_length_exceeded`: on paths in OpenAI's format, the input exceeds the tenant's `max_tokens_per_request`.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Unauthorized:
      description: >-
        `unauthorized`: no credential, or none that is known and valid now.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
        WWW-Authenticate: {$ref: "#/components/headers/Authenticate"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Forbidden:
      description: >-
        `forbidden`: the credential lacks the scope, or names another tenant. `policy_blocked`: a policy refused the content.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    NotFound:
      description: >-
        `not_found`: there is no such thing, or it belongs to another tenant; the two are not told apart. Or a platform
        admin's `X-Tenant-Id` names a tenant that is not there.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    MethodNotAllowed:
      description: >-
        `method_not_allowed`: the path is known, the method is not.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Conflict:
      description: >-
        `conflict`: the state does not allow it, or the idempotency key was used for another request. `unsupported_capability`: no candidate can do what is required; `details.missing` and `details.candidates` say why.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    PreconditionFailed:
      description: >-
        `conflict`: somebody else has changed or deleted the definition meanwhile, or there is one already; `details.field`
        names the header.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    PayloadTooLarge:
      description: >-
        `payload_too_large`: the body, or a field of it, is over its bound.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    UnsupportedMediaType:
      description: >-
        `unsupported_media_type`: the body is not JSON, or has a `Content-Encoding`.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    TooManyRequests:
      description: >-
        `rate_limited`: try again after Retry-After. `quota_exceeded`: a budget is used up; `details` hold limit, used, reserved, window and resets_at, or `quota` where no window resets it. Of a peer's quota they hold `peer` and `resets_at` alone.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    InternalError:
      description: >-
        `internal_error`: the node failed in a way it did not expect.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Unavailable:
      description: >-
        `dependency_unavailable`: something that the answer needs is away; `details.service` or `details.peer` names it.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Timeout:
      description: >-
        `timeout`: the answer did not come within its time.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        Request-Id: {$ref: "#/components/headers/AnthropicRequestId"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    LoopDetected:
      description: >-
        `loop_detected`: the run has been through this cluster before, or through too many.
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
        X-Correlation-Id: {$ref: "#/components/headers/CorrelationId"}
        X-AgentOS-Index: {$ref: "#/components/headers/Index"}
        X-Tenant-Id: {$ref: "#/components/headers/TenantId"}
        X-AgentOS-Stale: {$ref: "#/components/headers/Stale"}
        X-AgentOS-Ignored-Fields: {$ref: "#/components/headers/IgnoredFields"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}

  schemas:
    TargetVerdict:
      type: object
      description: Whether a run of the caller's tenant would get through to a target now. Recent failures are no part of it.
      required: [code, message]
      properties:
        code:
          type: string
          description: >-
            `ok`, or one of `not_paired`, `unknown_node`, `suspended`, `incompatible`, `no_grant`, `agent_missing`, `ledger_stopped`,
            `data_class`, `region`, `run_options`, `unreachable`, `rejected`, `not_ready`, `terms_not_accepted`, `price_changed`, `offer_withdrawn`,
            `schema_changed`, `budget_exhausted` and `grant_limit`. More may come.
        message: {type: string, description: One sentence for people.}
        remedy: {type: string, description: "The command that helps, if there is one."}
    BudgetCounter:
      type: object
      description: The state of one budget for one principal, user, agent or buyer in the current window, in USD.
      required: [budget_id, per, id, window, limit, spent, reserved, remaining, resets_at]
      properties:
        budget_id: {type: string}
        per: {type: string, enum: [principal, user, agent, buyer]}
        id: {type: string}
        window: {type: string, enum: [minute, hour, day, month]}
        limit: {type: number, minimum: 0}
        spent: {type: number, minimum: 0}
        reserved: {type: number, minimum: 0}
        remaining: {type: number, minimum: 0}
        resets_at: {type: string, format: date-time}
    Name:
      type: string
      description: An identifier of your choice, made of letters, digits, `.`, `_` and `-`.
      pattern: "^[A-Za-z0-9._-]{1,128}$"
      example: tnt_demo
    Id:
      type: string
      description: An opaque, globally unique identifier; a prefix that says of what, and a ULID.
      minLength: 1
      maxLength: 128
      example: run_01JC2Y4H6Q3V8K0ZB5T7M9N1PX
    Time:
      type: string
      format: date-time
      description: RFC 3339 in UTC, with a trailing Z.
      pattern: "Z$"
      example: "2026-11-25T08:00:00Z"
    Scope:
      type: string
      enum:
        - runs:create
        - runs:read
        - runs:cancel
        - runs:forward
        - agents:read
        - agents:write
        - tools:invoke
        - tools:write
        - tools:serve
        - calls:approve
        - memory:read
        - memory:write
        - models:invoke
        - models:list
        - policy:check
        - events:read
        - events:ingest
        - peers:read
        - offers:use
        - tenants:admin
        - grants:write
        - platform:read
        - platform:admin
    Role:
      type: string
      enum: [platform_admin, platform_viewer, tenant_admin, tenant_user, tenant_service, tenant_worker, tenant_member, tenant_customer]
    DataClassification:
      type: string
      description: "From open to closed: public < internal < confidential < restricted."
      enum: [public, internal, confidential, restricted]
    PolicyContext:
      type: object
      description: What bounds where the data may go. A credential sets it, a request may only tighten it.
      properties:
        data_classification: {$ref: "#/components/schemas/DataClassification"}
        region: {type: string, description: "When set, runs only on nodes of this region."}
        purpose: {type: string}
        consent_tags: {type: array, nullable: true, x-agentos-null: never-returned, items: {type: string}}
    Principal:
      type: object
      required: [principal_id, principal_type]
      properties:
        principal_id: {$ref: "#/components/schemas/Name"}
        principal_type: {type: string, enum: [user, service]}
        display_name: {type: string}
    Auth:
      type: object
      description: >-
        Who acts, as the credential says. A body's `auth` is never a source of rights: it may be left out; sent, its tenant and
        principal must be the credential's own and its scopes a subset.
      required: [tenant_id, principal]
      properties:
        tenant_id: {$ref: "#/components/schemas/Name"}
        principal: {$ref: "#/components/schemas/Principal"}
        scopes: {type: array, items: {$ref: "#/components/schemas/Scope"}}
        roles: {type: array, items: {$ref: "#/components/schemas/Role"}}
        agent_ids: {type: array, items: {$ref: "#/components/schemas/Name"}, description: The agents that a `tenant_member` may run.}
        session:
          type: object
          required: [session_id]
          properties:
            session_id: {$ref: "#/components/schemas/Id"}
            ip: {type: string}
            user_agent: {type: string}
        policy_context: {$ref: "#/components/schemas/PolicyContext"}
        login:
          type: object
          description: How a token proved the identity; absent for API keys.
          required: [issuer_id, rule]
          properties:
            issuer_id: {type: string}
            rule: {type: string, description: The issuer's rule that the token fitted.}
    ClaimedAuth:
      type: object
      nullable: true
      description: >-
        The `auth` of a request's body. It is never a source of rights and may be left out; what it names must be the
        credential's own, and its scopes a subset, or the answer is 403.
      properties:
        tenant_id: {type: string, nullable: true}
        principal: {$ref: "#/components/schemas/ClaimedPrincipal"}
        scopes: {type: array, nullable: true, items: {type: string, nullable: true}}
    ClaimedPrincipal:
      type: object
      nullable: true
      properties:
        principal_id: {type: string, nullable: true}
    ClaimedTenantId:
      x-agentos-untyped: ignored unless a string
      description: "`tenant_id` in a request's body: left out, or the credential's own; another tenant's is 403."
    WantedCorrelationId:
      x-agentos-untyped: ignored unless a string
      description: "`correlation_id` in a request's body: a well-formed string counts when the header is absent; anything else is as good as none."
    WantedTraceparent:
      x-agentos-untyped: ignored unless a string
      description: "`traceparent` in a request's body: a string counts when the header is absent; an invalid one is replaced, never refused."
    ErrorCode:
      type: string
      enum:
        - invalid_request
        - unauthorized
        - forbidden
        - policy_blocked
        - not_found
        - method_not_allowed
        - conflict
        - unsupported_capability
        - payload_too_large
        - unsupported_media_type
        - rate_limited
        - quota_exceeded
        - internal_error
        - dependency_unavailable
        - timeout
        - loop_detected
        - step_limit
        - context_length_exceeded
    Error:
      type: object
      required: [code, message, retryable, details]
      properties:
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string, description: "What happened, and what to do next."}
        retryable: {type: boolean, description: "Whether the same request may succeed later. Never true with `details.outcome: unknown` or `details.response_too_large`."}
        details: {type: object, additionalProperties: true, description: "`outcome: unknown`: the action may have had its effect; check first whether it did."}
        type: {type: string, description: "Paths in OpenAI's or Anthropic's format only: the kind of error as their clients know it."}
        param: {type: string, nullable: true, description: "Paths in OpenAI's or Anthropic's format only: the field at fault."}
    ErrorResponse:
      type: object
      required: [error, correlation_id]
      properties:
        error: {$ref: "#/components/schemas/Error"}
        correlation_id: {type: string}
        tenant_id: {$ref: "#/components/schemas/Name"}
        type: {type: string, enum: [error], description: "For Anthropic's clients only, like `request_id`."}
        request_id: {type: string}
        choices:
          type: array
          description: Only in the second error frame of a chat completion's stream, for clients that skip frames without choices.
          items:
            type: object
            required: [index, delta, finish_reason]
            properties:
              index: {type: integer}
              delta: {type: object, additionalProperties: true, description: It is empty.}
              finish_reason: {type: string, enum: [error]}
    Problem:
      type: object
      description: The same error as RFC 9457 writes it, for callers that accept `application/problem+json`.
      required: [type, title, status, detail, code, retryable, details, correlation_id]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        code: {$ref: "#/components/schemas/ErrorCode"}
        retryable: {type: boolean}
        details: {type: object, additionalProperties: true}
        correlation_id: {type: string}
        tenant_id: {$ref: "#/components/schemas/Name"}
    Terms:
      type: object
      description: The conditions of an offer, in US dollars with at most nine decimals. Without a fee and token prices it is free.
      properties:
        per_run_usd: {type: number, minimum: 0, maximum: 1000000, description: "The fee of a run."}
        per_million_input_usd: {type: number, minimum: 0, maximum: 1000000, description: "The price of a million input tokens."}
        per_million_output_usd: {type: number, minimum: 0, maximum: 1000000, description: "The price of a million output tokens."}
        cap_usd: {type: number, minimum: 0, maximum: 1000000, description: "The most that one run is charged; at least the fee."}
        subcontracts: {type: boolean, description: The seller may pass work on to other organisations.}
        repeatable: {type: boolean, description: "Doing a run's work twice does no harm, so a buyer may replace a lost run."}
    Usage:
      type: object
      required: [input_tokens, output_tokens, total_tokens, cost_usd]
      properties:
        input_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens: {type: integer, format: int64, minimum: 0}
        total_tokens: {type: integer, format: int64, minimum: 0}
        cost_usd: {type: number, minimum: 0, description: "US dollars, at most 9 decimals."}
        cached_input_tokens: {type: integer, format: int64, minimum: 0, description: "The part of the input that the backend had in its cache; absent if none."}
        cache_write_tokens: {type: integer, format: int64, minimum: 0, description: "The part of the input that the backend wrote to its cache; absent if none."}
        reasoning_tokens: {type: integer, format: int64, minimum: 0, description: "The part of the output that the model thought; absent if none."}
        estimated: {type: boolean, description: "The backend did not count; these are estimates."}
    ReceiptProof:
      type: object
      description: Leads from a line to the signatures of its page.
      required: [line, position, path, head, signature, signers]
      properties:
        line: {type: string, description: The line's exact bytes.}
        position: {type: integer, minimum: 0, maximum: 999}
        path: {type: array, maxItems: 10, items: {$ref: "#/components/schemas/SHA256"}, description: The inclusion proof of RFC 6962.}
        head: {type: string, description: The exact bytes of the page's head.}
        signature: {$ref: "#/components/schemas/PageSignature"}
        countersignature: {$ref: "#/components/schemas/PageCountersignature"}
        signers: {type: array, items: {$ref: "#/components/schemas/PageSigner"}}
        authorities:
          type: array
          description: Former CA certificates and their endorsements, in DER.
          maxItems: 128
          items: {type: string, format: byte}
    SHA256: {type: string, pattern: "^[0-9a-f]{64}$"}
    PageSigner:
      type: object
      description: A node's certificate and that of its CA, in DER.
      required: [certificate, ca]
      properties:
        certificate: {type: string, format: byte}
        ca: {type: string, format: byte}
    PageSignature:
      type: object
      required: [signer, value]
      properties:
        signer: {$ref: "#/components/schemas/SHA256"}
        value: {type: string, format: byte}
    PageCountersignature:
      type: object
      required: [signer, value]
      properties:
        disputes:
          type: array
          x-agentos-empty: omitted
          maxItems: 1000
          items:
            type: object
            required: [position, reason]
            properties:
              position: {type: integer, minimum: 0, maximum: 999}
              reason: {type: string, pattern: "^[a-z0-9_]{1,32}$"}
        signer: {$ref: "#/components/schemas/SHA256"}
        value: {type: string, format: byte}
    PolicyOutcome:
      type: object
      required: [decision, reasons, redactions]
      properties:
        decision: {type: string, enum: [allowed, blocked, redacted]}
        reasons: {type: array, items: {type: string}}
        redactions: {type: array, items: {$ref: "#/components/schemas/Redaction"}}
        unrestored_placeholders: {type: integer, minimum: 1, description: "How many placeholders the answer's text has in place of their values. Left out if there are none."}
    Redaction:
      type: object
      required: [type, path, start, end, replacement]
      properties:
        type: {type: string, description: "email, phone, card, iban, ssn, ip, secret, or custom:<name>."}
        path: {type: string, description: "Where in the request or answer."}
        start: {type: integer, minimum: 0, description: "Byte offset before redaction."}
        end: {type: integer, minimum: 0, description: "Byte offset before redaction."}
        replacement: {type: string, description: "What stands there now."}
    Health:
      type: object
      required: [status, service, version]
      properties:
        status: {type: string, enum: [ok]}
        service: {type: string, enum: [stack-a, stack-b, federation]}
        version: {type: string}
        correlation_id: {type: string}
    Planned:
      type: object
      description: Only for the action `:plan`. The ids of objects that the caller is going to put first; references to them are valid.
      properties:
        agents: {type: array, x-agentos-empty: omitted, items: {type: string}}
        tools: {type: array, x-agentos-empty: omitted, items: {type: string}}
        rulesets: {type: array, x-agentos-empty: omitted, items: {type: string}}
        contacts: {type: object, x-agentos-empty: omitted, additionalProperties: {type: array, items: {type: string}}, description: "The contact data in the instructions of those agents, by agent."}
        replaced_tool: {type: string, description: A tool that is going to give up its function names first.}
    PlanAnswer:
      type: object
      required: [plan, tenant_id, correlation_id]
      properties:
        plan:
          type: object
          required: [action, changes, effects]
          properties:
            action: {type: string, enum: [create, update, unchanged]}
            changes:
              type: array
              items:
                type: object
                required: [member]
                properties:
                  member: {type: string, description: "Its path, such as `config.url`."}
                  before: {x-agentos-untyped: any JSON, description: "The stored value, if there is one and the caller may read it."}
                  after: {x-agentos-untyped: any JSON, description: "The new value, if there is one."}
                  secret: {type: boolean, description: "It is a secret, so both values are left out."}
            effects: {type: array, items: {type: string}, description: What the put does beside changing the definition.}
            etag: {type: string, description: "That of the stored object, for `If-Match`."}
            managed_by: {type: string, description: The set that the stored object belongs to.}
        warnings: {type: array, items: {type: string}}
        notices: {type: array, items: {type: string}, description: "Warnings, such as those about routing, which a client should show but not treat as errors."}
        tenant_id: {$ref: "#/components/schemas/Name"}
        correlation_id: {type: string}
    NonRedactingRulesets:
      type: array
      items: {type: string}
      description: The ids of the rulesets in this response that redact nothing, so that data leaves unredacted. Absent if there are none.
    NextCursor:
      type: string
      nullable: true
      description: Of the next page; null on the last.
