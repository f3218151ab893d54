openapi: 3.0.3
info:
  title: AgentOS v1.02, Stack B
  version: "1.02"
  description: >-
    Governed access to models: chat and embeddings in OpenAI's wire format, the same in an envelope of its own, the models that
    a tenant may use, policy, and what was spent. Every call passes policy, budget, route, provider, policy and meter, in this
    order. Unknown fields and query parameters are refused, except in the formats of OpenAI and Anthropic; null counts as absent unless it is said otherwise.
servers:
  - url: /
    description: A node's API.
  - url: /stack-b
    description: The same surface under a prefix, so that both stacks can be put behind separate names (`stack_b_base_url` of the peer info).
tags:
  - name: chat
    description: Answers of language models.
  - name: embeddings
    description: Texts as vectors.
  - name: models
    description: Which models there are, and the canonical envelope of a call.
  - name: policy
    description: What is redacted and what is refused.
  - name: usage
    description: What was spent.
  - name: health
    description: Whether this stack answers.

paths:
  /v1/chat/completions:
    post:
      operationId: chat
      tags: [chat]
      summary: Answer a conversation, whole or piece by piece, in OpenAI's format
      description: >-
        A field of OpenAI's format is honoured or refused by its name with 400 `invalid_request`, and `details.field` and `param`
        name it, so that nobody believes a setting had effect that hadn't; marks for a vendor's own bookkeeping, such as `user`,
        are ignored. `model` takes whatever `model_ref`
        takes. A model that does not exist, or that the tenant may not use, is 404 with `param: "model"`. With `stream: true`
        an error before the first piece is an ordinary answer; after it, it ends the stream, and no `[DONE]` follows.
        After 15 s of silence, and every 15 s from then on, the stream has a comment (`: keep-alive`); an error after a comment is
        in the stream as well.
        The model `agent/{agent_id}` is answered by a run of that agent, and needs `runs:create` too; see "Agents as models" in
        the Schemas Appendix.
        The builtin model's directive `/error CODE` makes it fail with any code of the contract: 405, 409 and 508 come of
        nothing else here.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/BillOnceKey"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ChatRequest"}
            examples:
              chat: {externalValue: examples/chat.request.json}
      responses:
        "200":
          description: >-
            The answer; with `stream: true` its pieces. The stream: frames `data: <JSON on one line>`, each with an empty line after it,
            and without `event:` or `id:`. First a piece with `role: "assistant"`, then the pieces of the answer, then one with a
            `finish_reason`, then with `stream_options.include_usage` one without choices that has the usage. The last frame is `data:
            [DONE]`, or an error. The error is sent twice, the second time with `choices`, except to the AI SDK.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Route: {$ref: "#/components/headers/Route"}
            X-AgentOS-Policy: {$ref: "#/components/headers/Policy"}
            X-AgentOS-Run-Id: {$ref: "#/components/headers/RunId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ChatCompletion"}
              examples:
                chat: {externalValue: examples/chat.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/ChatStreamEvent"}
              x-agentos-event: ChatStreamEvent
              examples:
                chat: {externalValue: examples/chat.response.sse}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "405": {$ref: "../common.yaml#/components/responses/MethodNotAllowed"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/embeddings:
    post:
      operationId: embeddings
      tags: [embeddings]
      summary: Turn texts into vectors, in OpenAI's format
      description: >-
        `input` is a text or a list of texts. Tokens are read as the text that they stand for if the node knows the vocabulary of
        the model, which holds for OpenAI's; elsewhere they are refused. The field `user` and fields that nobody knows are ignored. A model that does not exist, or that the tenant may not use, is
        404 with `param: "model"`; one that can't embed is 400.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/BillOnceKey"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/EmbeddingsRequest"}
            examples:
              embeddings: {externalValue: examples/embeddings.request.json}
      responses:
        "200":
          description: One vector for each text, in order.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Route: {$ref: "#/components/headers/Route"}
            X-AgentOS-Policy: {$ref: "#/components/headers/Policy"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EmbeddingList"}
              examples:
                embeddings: {externalValue: examples/embeddings.response.json}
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

  /v1/messages:
    post:
      operationId: messages
      tags: [chat]
      summary: Answer a conversation, whole or streamed, in Anthropic's format
      description: >-
        Each member is honoured, dropped and named in `X-AgentOS-Ignored-Fields`, or refused by name; the appendix has the table.
        Errors also have Anthropic's `type` and `error.type`, and the headers `Request-Id` and `X-Should-Retry`. With
        `stream: true` an error before the first event is an ordinary response; after it, it is the event `error`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/BillOnceKey"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MessagesRequest"}
            examples:
              message: {externalValue: examples/messages.request.json}
      responses:
        "200":
          description: >-
            The answer; with `stream: true` its events. The stream: frames with `event:`, which repeats the `type` of their JSON. The
            last one is `message_stop` or `error`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            Request-Id: {$ref: "../common.yaml#/components/headers/AnthropicRequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Route: {$ref: "#/components/headers/Route"}
            X-AgentOS-Policy: {$ref: "#/components/headers/Policy"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Message"}
              examples:
                message: {externalValue: examples/messages.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/MessageStreamEvent"}
              x-agentos-event: MessageStreamEvent
              examples:
                message: {externalValue: examples/messages.response.sse}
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

  /v1/messages/count_tokens:
    post:
      operationId: messagesCountTokens
      tags: [chat]
      summary: Count the input tokens of a request in Anthropic's format
      description: Policy applies. No backend is called, and nothing is charged.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MessagesRequest"}
            examples:
              message: {externalValue: examples/messages-count-tokens.request.json}
      responses:
        "200":
          description: The count.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            Request-Id: {$ref: "../common.yaml#/components/headers/AnthropicRequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenCount"}
              examples:
                count: {externalValue: examples/messages-count-tokens.response.json}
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

  /v1/responses:
    post:
      operationId: responsesCreate
      tags: [chat]
      summary: Answer a conversation, whole or as events, in OpenAI's Responses format
      description: >-
        Each field is honoured, ignored and named in `X-AgentOS-Ignored-Fields`, or refused by name with 400. A stored response or
        item that doesn't exist is 404. So that clients don't repeat them, `policy_blocked` and other final errors are 400, and the header
        `X-Should-Retry` is set. With `stream: true`, an error before the first event is an ordinary answer, and after it the
        event `response.failed`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/BillOnceKey"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ResponseRequest"}
            examples:
              response: {externalValue: examples/responses-create.request.json}
      responses:
        "200":
          description: >-
            The response; with `stream: true` its events. The stream: frames with `event: <type>` and `data: <JSON on one line>`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-AgentOS-Route: {$ref: "#/components/headers/Route"}
            X-AgentOS-Policy: {$ref: "#/components/headers/Policy"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Response"}
              examples:
                response: {externalValue: examples/responses-create.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/ResponseEvent"}
              x-agentos-event: ResponseEvent
              examples:
                response: {externalValue: examples/responses-create.response.sse}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "405": {$ref: "../common.yaml#/components/responses/MethodNotAllowed"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/responses/{response_id}:
    parameters:
      - name: response_id
        in: path
        required: true
        description: The `id` of a stored response.
        schema: {$ref: "../common.yaml#/components/schemas/Name"}
    get:
      operationId: responsesGet
      tags: [chat]
      summary: Read a stored response
      description: It has no `policy_outcome`, `route` and `latency_ms`, and can't be streamed.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
      responses:
        "200":
          description: The response.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Response"}
              examples:
                response: {externalValue: examples/responses-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    delete:
      operationId: responsesDelete
      tags: [chat]
      summary: Delete a stored response
      description: Responses that continue it keep their conversations.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ResponseDeleted"}
              examples:
                deleted: {externalValue: examples/responses-delete.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/models:
    get:
      operationId: models
      tags: [models]
      summary: List the models that the tenant may use
      description: >-
        One answer for two kinds of readers, `models` for AgentOS's own and `data` for OpenAI's clients. With the header
        `anthropic-version` it also has Anthropic's members, and takes `after_id`, `before_id` and a `limit` of up to 1,000.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:list
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - name: limit
          in: query
          description: How many at most; left out, all, as OpenAI's clients turn no pages.
          schema: {type: integer, minimum: 1, maximum: 500}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
      responses:
        "200":
          description: The models, by id; all of them unless `limit` says how many.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ModelList"}
              examples:
                models: {externalValue: examples/models.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/models/{model_id}:
    get:
      operationId: modelsGet
      tags: [models]
      summary: Tell of one model
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:list
      parameters:
        - name: model_id
          in: path
          required: true
          description: The full name with the backend, such as `builtin/echo-1`. Its slash may be escaped as `%2F` or stand as it is.
          schema: {type: string, minLength: 1}
          example: builtin/echo-1
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
      responses:
        "200":
          description: The model.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ModelResponse"}
              examples:
                model: {externalValue: examples/models-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/models:invoke:
    post:
      operationId: modelsInvoke
      tags: [models]
      summary: Call a model by the canonical envelope
      description: >-
        The same stages as chat and embeddings, in terms of no vendor. Requirements that no model of `model_ref` meets are 409
        `unsupported_capability`. The builtin model's directive `/error CODE` makes it fail with any code of the contract: 405
        and 508 come of nothing else here.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/BillOnceKey"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/InvokeRequest"}
            examples:
              chat: {externalValue: examples/models-invoke.request.json}
      responses:
        "200":
          description: The answer.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/InvokeResponse"}
              examples:
                chat: {externalValue: examples/models-invoke.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "405": {$ref: "../common.yaml#/components/responses/MethodNotAllowed"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/models:explain:
    post:
      operationId: modelsExplain
      tags: [models]
      summary: Tell what a call would do, and call nothing
      description: >-
        Takes the body of `/v1/models:invoke`. A call that policy blocks, or that no model fits, is explained with 200 and not
        refused; a `model_ref` that names nothing the tenant may use is 404.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: models:invoke
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/InvokeRequest"}
            examples:
              chat: {externalValue: examples/models-explain.request.json}
      responses:
        "200":
          description: What policy makes of it, which models would be tried in which order and why, and what would be held back.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExplainResponse"}
              examples:
                chat: {externalValue: examples/models-explain.response.json}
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

  /v1/policy/check:
    post:
      operationId: policyCheck
      tags: [policy]
      summary: Hold a text against a ruleset
      description: 'Calls no model. A text that the rules block is an answer (`decision: "blocked"`), not an error.'
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: policy:check
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        description: At most 1 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PolicyCheckRequest"}
            examples:
              check: {externalValue: examples/policy-check.request.json}
      responses:
        "200":
          description: The decision.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PolicyCheckResponse"}
              examples:
                check: {externalValue: examples/policy-check.response.json}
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

  /v1/policy:check:
    post:
      operationId: policyCheckAlias
      x-agentos-alias-of: policyCheck
      tags: [policy]
      summary: Hold a text against a ruleset (second name)
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: policy:check
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        description: At most 1 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PolicyCheckRequest"}
      responses:
        "200":
          description: The decision.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PolicyCheckResponse"}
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

  /v1/policy/rulesets:
    get:
      operationId: rulesetsList
      tags: [policy]
      summary: List the tenant's rulesets, by id
      description: '`pol_default` and `pol_reversible`, which every tenant has, are among them.'
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
      responses:
        "200":
          description: One page.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RulesetList"}
              examples:
                rulesets: {externalValue: examples/rulesets-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/policy/rulesets/{policy_id}:
    parameters:
      - name: policy_id
        in: path
        required: true
        schema: {$ref: "../common.yaml#/components/schemas/Name"}
        example: pol_support
    get:
      operationId: rulesetsGet
      tags: [policy]
      summary: Tell of one ruleset
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
      responses:
        "200":
          description: The ruleset.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RulesetResponse"}
              examples:
                ruleset: {externalValue: examples/rulesets-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: rulesetsPut
      tags: [policy]
      summary: Make or replace a ruleset
      description: >-
        `pol_default` is the same for everybody: 409. So is a ruleset beyond the 100 that a tenant may have. A field that is out
        of bounds is named by its whole path, such as `ruleset.custom[0].pattern`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        description: At most 1 MiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RulesetRequest"}
            examples:
              ruleset: {externalValue: examples/rulesets-put.request.json}
      responses:
        "200":
          description: Replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RulesetResponse"}
        "201":
          description: Made.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RulesetResponse"}
              examples:
                ruleset: {externalValue: examples/rulesets-put.response.json}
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
      operationId: rulesetsDelete
      tags: [policy]
      summary: Remove a ruleset
      description: >-
        The built-in rulesets and the tenant's default policy are 409. A call under a policy that is gone is refused, so agents that name
        it have to be changed first.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: Removed.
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

  /v1/policy/rulesets/{policy_id}:plan:
    parameters:
      - name: policy_id
        in: path
        required: true
        schema: {$ref: "../common.yaml#/components/schemas/Name"}
        example: pol_support
    post:
      operationId: rulesetsPlan
      tags: [policy]
      summary: Show what a put of a ruleset would change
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
            schema: {$ref: "#/components/schemas/RulesetRequest"}
            examples:
              one: {externalValue: examples/rulesets-plan.request.json}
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
                one: {externalValue: examples/rulesets-plan.response.json}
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

  /v1/usage:
    get:
      operationId: usageGet
      tags: [usage]
      summary: Report what the tenant spent, and its budgets
      description: >-
        Sums up the books from the day or month that holds `from` to the one that holds `to`, both inclusive: 400 days at most.
        Budgets are those of now, whatever span was asked for.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - name: tenant_id
          in: query
          description: Whose usage to report; left out, the caller's tenant. Only a platform administrator may name another tenant.
          schema: {type: string}
        - name: window
          in: query
          description: The books are kept by day.
          schema: {type: string, enum: [day, month], default: day}
        - name: from
          in: query
          description: Not later than `to`; left out, the first of the month that holds `to`.
          schema: {type: string, format: date-time}
        - name: to
          in: query
          description: Left out, now.
          schema: {type: string, format: date-time}
        - name: group_by
          in: query
          description: What tells rows apart; several by commas, or by repeating. Left out, there is one row. `organization` adds `executor`.
          explode: true
          schema:
            type: array
            items: {$ref: "#/components/schemas/UsageGroup"}
        - name: format
          in: query
          description: "`csv` gives the rows alone, after a line of column names."
          schema: {type: string, enum: [json, csv], default: json}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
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
              schema: {$ref: "#/components/schemas/UsageResponse"}
              examples:
                usage: {externalValue: examples/usage-get.response.json}
            text/csv:
              schema: {type: string}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /stack-b/v1/health:
    servers:
      - url: /
        description: A node's API; this path has its prefix already.
    get:
      operationId: health
      tags: [health]
      summary: Say that this stack answers
      security: []
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
      responses:
        "200":
          description: It does.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "../common.yaml#/components/schemas/Health"}
              examples:
                health: {externalValue: examples/health.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /v1/usage/budgets:
    get:
      operationId: budgetCountersList
      tags: [usage]
      summary: List what principals, users and agents have spent of their budgets
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - {name: per, in: query, description: Only counters of this kind., schema: {type: string, enum: [principal, user, agent, buyer]}}
        - {name: id, in: query, description: "Only this principal, user, agent or buyer. It requires `per`.", schema: {type: string}}
        - $ref: "../common.yaml#/components/parameters/Limit"
        - $ref: "../common.yaml#/components/parameters/Cursor"
        - $ref: "../common.yaml#/components/parameters/Consistency"
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "../common.yaml#/components/parameters/IndexHeader"
      responses:
        "200":
          description: A page of counters.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BudgetCounterList"}
              examples:
                budgets: {externalValue: examples/budget-counters-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/budgets:
    get:
      operationId: budgetsList
      tags: [usage]
      summary: List the budgets, by id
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
          description: A page of budgets.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BudgetList"}
              examples:
                budgets: {externalValue: examples/budgets-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/budgets/{budget_id}:
    parameters:
      - $ref: "#/components/parameters/BudgetId"
    get:
      operationId: budgetsGet
      tags: [usage]
      summary: Get one budget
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
          description: The budget.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BudgetAnswer"}
              examples:
                budget: {externalValue: examples/budgets-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
    put:
      operationId: budgetsPut
      tags: [usage]
      summary: Create a budget, or replace it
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
            schema: {$ref: "#/components/schemas/BudgetPut"}
            examples:
              budget: {externalValue: examples/budgets-put.request.json}
      responses:
        "200":
          description: The budget, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BudgetAnswer"}
              examples:
                budget: {externalValue: examples/budgets-put.response.json}
        "201":
          description: The budget, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BudgetAnswer"}
              examples:
                budget: {externalValue: examples/budgets-put.response.json}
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
      operationId: budgetsDelete
      tags: [usage]
      summary: Delete a budget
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

components:
  securitySchemes:
    bearer: {$ref: "../common.yaml#/components/securitySchemes/bearer"}
    apiKey: {$ref: "../common.yaml#/components/securitySchemes/apiKey"}

  parameters:
    BudgetId: {name: budget_id, in: path, required: true, description: The budget's name., schema: {$ref: "../common.yaml#/components/schemas/Id"}}
    BillOnceKey:
      name: Idempotency-Key
      in: header
      description: >-
        Stands for the `request_id` of a call that has none. An answer of a model is not kept and not replayed, so each
        repetition is a new call, and counts.
      schema: {type: string, minLength: 1, maxLength: 256}

  headers:
    Route:
      description: The full name of the model that answered. Not on streams, where the last piece tells it.
      schema: {type: string}
      example: builtin/echo-1
    RunId:
      description: The run that answers, if the model is an agent.
      schema: {type: string}
    Policy:
      description: What policy decided. Not on streams, where the last piece tells it.
      schema: {type: string, enum: [allowed, blocked, redacted]}

  schemas:
    ModelRef:
      type: string
      minLength: 1
      description: >-
        `tier:fast`, `tier:balanced` or `tier:premium`; a model's own id (`echo-1`); or the full name with the backend
        (`builtin/echo-1`).
      example: tier:fast
    Tier:
      type: string
      enum: [fast, balanced, premium]
    Capability:
      type: string
      enum: [chat, embed]
    Route:
      type: object
      description: Who answered.
      required: [backend, model, node, fallback_used]
      properties:
        backend: {type: string, description: "The backend's name."}
        model: {type: string, description: "The model's own id there."}
        node: {type: string, description: "The stack_id of the node that asked it."}
        fallback_used: {type: boolean, description: "Whether a backend before it in the route's order had failed."}
        attempts:
          type: array
          description: The tries that gave no answer, in order; absent when there were none.
          items: {$ref: "#/components/schemas/Attempt"}
        ignored_fields:
          type: array
          description: The request's parameters that the model didn't get, as chat completions name them; absent when there are none.
          items: {type: string}
    Attempt:
      type: object
      required: [backend, model, code]
      properties:
        backend: {type: string}
        model: {type: string}
        code: {$ref: "../common.yaml#/components/schemas/ErrorCode"}

    ChatRequest:
      type: object
      description: >-
        OpenAI's chat format. Translated: `model` is a model_ref, `developer` is the role `system`,
        `max_tokens` is the old name of `max_completion_tokens` (both sent, they must agree), a function's
        name is the id of the tool. Refused by name, whatever they say: the fields listed in `x-agentos-refused`. Taken only
        with the values that stand here, which ask for what is the case anyway: `n`, `logprobs`, `top_logprobs`, `logit_bias`,
        `modalities`, `service_tier`. Dropped and named in `X-AgentOS-Ignored-Fields`: `store`, `metadata`, `user`, unknown
        fields, and tuning parameters that the model lacks.
      x-agentos-refused: [functions, function_call, audio, prediction, web_search_options]
      x-agentos-example: [examples/chat-stream.request.json, examples/chat-tools.request.json]
      required: [model, messages]
      properties:
        model: {$ref: "#/components/schemas/ModelRef"}
        messages:
          type: array
          minItems: 1
          items: {$ref: "#/components/schemas/ChatRequestMessage"}
        stream: {type: boolean, default: false, nullable: true, description: "Answer piece by piece."}
        stream_options:
          type: object
          nullable: true
          description: 'Only with `stream: true`.'
          properties:
            include_usage: {type: boolean, default: false, nullable: true, description: "A piece with the usage before the end; all others have `usage: null`."}
            include_obfuscation: {type: boolean, nullable: true, description: "`true` is refused."}
        tools:
          type: array
          nullable: true
          maxItems: 128
          description: No two of one name.
          items: {$ref: "#/components/schemas/ChatTool"}
        tool_choice:
          description: '`required`, or a function, which must be among `tools`.'
          oneOf:
            - type: string
              nullable: true
              enum: [auto, none, required]
            - $ref: "#/components/schemas/ChatNamedTool"
        parallel_tool_calls: {type: boolean, nullable: true, description: "Whether one answer may have several tool calls; left out, the model's own way."}
        temperature: {type: number, minimum: 0, maximum: 2, nullable: true, description: "Left out, the model's own."}
        top_p: {type: number, minimum: 0, maximum: 1, nullable: true, description: "Left out, the model's own."}
        max_completion_tokens: {type: integer, format: int64, minimum: 1, nullable: true, description: "Bounds the answer. More than the tenant may have in a request is 429 `quota_exceeded`."}
        max_tokens: {type: integer, format: int64, minimum: 1, nullable: true, deprecated: true, description: "The old name of max_completion_tokens."}
        stop:
          description: One text or up to four at which the answer ends.
          oneOf:
            - type: string
              nullable: true
              minLength: 1
            - type: array
              maxItems: 4
              items: {type: string, minLength: 1}
        seed: {type: integer, format: int64, nullable: true}
        reasoning_effort: {type: string, nullable: true, description: "How long the model should think, in its vendor's words, such as `low`. Models without such a setting ignore it."}
        thinking: {x-agentos-untyped: "A value of any other form is ignored.", description: "DeepSeek's switch, an object with `type`. It sets `reasoning_effort` if that is absent."}
        reasoning: {x-agentos-untyped: "A value of any other form is ignored.", description: "OpenRouter's switch, an object with `effort`, `max_tokens` or `enabled`. It sets `reasoning_effort` if nothing else does."}
        response_format:
          type: object
          nullable: true
          description: Passed on to the model. A model that only writes text (the builtin one) refuses anything but `text`.
          required: [type]
          properties:
            type: {type: string, enum: [text, json_object, json_schema]}
            json_schema: {x-agentos-untyped: passed to the backend, description: "As the model's own backend wants it."}
        n: {type: integer, enum: [1], nullable: true}
        logprobs: {type: boolean, nullable: true, description: "`true` is refused."}
        top_logprobs: {type: integer, enum: [0], nullable: true}
        logit_bias: {type: object, maxProperties: 0, additionalProperties: true, nullable: true}
        presence_penalty: {type: number, nullable: true, description: "From -2 to 2."}
        frequency_penalty: {type: number, nullable: true, description: "From -2 to 2."}
        top_k: {type: integer, format: int64, nullable: true}
        verbosity: {type: string, nullable: true}
        prompt_cache_key: {type: string, nullable: true}
        store: {type: boolean, nullable: true, description: "Nothing is stored."}
        metadata: {type: object, additionalProperties: true, nullable: true}
        modalities:
          type: array
          nullable: true
          minItems: 1
          maxItems: 1
          items: {type: string, enum: [text]}
        service_tier: {type: string, enum: [auto, default], nullable: true}
        request_id: {type: string, nullable: true, description: "AgentOS's own: identifies the call. A repetition is a new call, and counts."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    ChatRequestMessage:
      description: One turn. `tool_calls` (but of the assistant), `tool_call_id` (but of a tool), `function_call` and `audio` are refused by name.
      oneOf:
        - $ref: "#/components/schemas/ChatSystemMessage"
        - $ref: "#/components/schemas/ChatUserMessage"
        - $ref: "#/components/schemas/ChatAssistantMessage"
        - $ref: "#/components/schemas/ChatToolMessage"
      discriminator:
        propertyName: role
        mapping:
          system: "#/components/schemas/ChatSystemMessage"
          developer: "#/components/schemas/ChatSystemMessage"
          user: "#/components/schemas/ChatUserMessage"
          assistant: "#/components/schemas/ChatAssistantMessage"
          tool: "#/components/schemas/ChatToolMessage"
    ChatSystemMessage:
      type: object
      x-agentos-refused: [tool_calls, tool_call_id, function_call, audio]
      required: [role, content]
      properties:
        role: {type: string, enum: [system, developer]}
        content: {$ref: "#/components/schemas/ChatContent"}
        name: {type: string, nullable: true}
    ChatUserMessage:
      type: object
      x-agentos-refused: [tool_calls, tool_call_id, function_call, audio]
      required: [role, content]
      properties:
        role: {type: string, enum: [user]}
        content: {$ref: "#/components/schemas/ChatContent"}
        name: {type: string, nullable: true}
    ChatAssistantMessage:
      type: object
      description: >-
        An earlier answer, as the client got it. Members beyond these go back to the vendor of the model if they are its own.
      x-agentos-refused: [tool_call_id, function_call, audio]
      required: [role]
      properties:
        role: {type: string, enum: [assistant]}
        content:
          oneOf:
            - type: string
              nullable: true
            - $ref: "#/components/schemas/ChatContentParts"
        refusal: {type: string, nullable: true, description: "Counts as the content when there is none."}
        reasoning_content: {type: string, nullable: true, description: "What the model thought. Services that want it back get it."}
        reasoning: {type: string, nullable: true, description: "Another name of reasoning_content."}
        name: {type: string, nullable: true}
        tool_calls:
          type: array
          nullable: true
          items: {$ref: "#/components/schemas/ChatRequestToolCall"}
    ChatToolMessage:
      type: object
      x-agentos-refused: [tool_calls, function_call, audio]
      required: [role, content, tool_call_id]
      properties:
        role: {type: string, enum: [tool]}
        content: {$ref: "#/components/schemas/ChatContent"}
        tool_call_id: {type: string, minLength: 1, description: "The call that this answers."}
        name: {type: string, nullable: true}
    ChatContent:
      oneOf:
        - type: string
        - $ref: "#/components/schemas/ChatContentParts"
    ChatContentParts:
      type: array
      description: >-
        Texts are joined without anything between them. A part has the member that its type names. Only messages of the user and of
        tools may have images and files.
      items:
        type: object
        required: [type]
        properties:
          type: {type: string, enum: [text, image_url, file]}
          text: {type: string}
          image_url:
            type: object
            required: [url]
            properties:
              url: {type: string, description: "A data URL of a PNG, JPEG, GIF or WebP."}
              detail: {type: string, nullable: true, description: "Ignored."}
          file:
            type: object
            properties:
              file_id: {type: string, nullable: true, description: "An uploaded file. It needs the scope `runs:read`."}
              file_data: {type: string, nullable: true, description: "An image, a PDF, a DOCX, XLSX or PPTX file or a text, as a data URL or in base64."}
              filename: {type: string, nullable: true}
    ChatRequestToolCall:
      type: object
      required: [id, function]
      properties:
        id: {type: string, minLength: 1}
        type: {type: string, enum: [function], nullable: true}
        function:
          type: object
          required: [name]
          properties:
            name: {type: string, minLength: 1}
            arguments: {type: string, default: "{}", nullable: true, description: "JSON, in a string, or what the model wrote in its place."}
        extra_content: {$ref: "#/components/schemas/ExtraContent"}
    ChatTool:
      type: object
      required: [type, function]
      properties:
        type: {type: string, enum: [function]}
        function:
          type: object
          required: [name]
          properties:
            name: {type: string, pattern: "^[A-Za-z0-9_-]{1,64}$"}
            description: {type: string, nullable: true}
            parameters: {type: object, nullable: true, additionalProperties: true, description: "A JSON Schema."}
            strict: {type: boolean, default: false, nullable: true, description: "The arguments are to follow the schema to the letter."}
    ChatNamedTool:
      type: object
      required: [function]
      properties:
        type: {type: string, enum: [function], nullable: true}
        function:
          type: object
          required: [name]
          properties:
            name: {type: string, minLength: 1}

    ChatCompletion:
      type: object
      x-agentos-example: examples/chat-tools.response.json
      required: [id, object, created, model, choices, usage, policy_outcome, route, latency_ms, correlation_id, tenant_id]
      properties:
        id: {type: string}
        object: {type: string, enum: [chat.completion]}
        created: {type: integer, format: int64, description: "Unix seconds."}
        model: {type: string, description: "The full name of the model that answered."}
        choices:
          type: array
          minItems: 1
          maxItems: 1
          items: {$ref: "#/components/schemas/ChatChoice"}
        usage: {$ref: "#/components/schemas/ChatUsage"}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ChatChoice:
      type: object
      required: [index, message, logprobs, finish_reason]
      properties:
        index: {type: integer, enum: [0]}
        message: {$ref: "#/components/schemas/ChatMessage"}
        logprobs: {type: object, additionalProperties: true, nullable: true, description: "Always null."}
        finish_reason: {$ref: "#/components/schemas/FinishReason"}
    FinishReason:
      type: string
      description: '`stop`, `length` or `tool_calls`; a backend may have words of its own, such as `content_filter`.'
      minLength: 1
    ExtraContent:
      type: object
      nullable: true
      additionalProperties: true
      description: >-
        What the vendor of the model wants back with a tool call. A client returns it as it got it; without it the conversation goes
        on, but some models then have forgotten what they thought.
      properties:
        google: {$ref: "#/components/schemas/ThoughtState"}
    ThoughtState:
      type: object
      nullable: true
      additionalProperties: true
      properties:
        thought_signature: {type: string, nullable: true, description: "Opaque, and not only from Google's models."}
    ChatMessage:
      type: object
      description: An answer. Its vendor may add members of its own, such as `reasoning_details`, which a client returns with the message.
      required: [role, content, refusal]
      additionalProperties: true
      properties:
        role: {type: string, enum: [assistant]}
        content: {type: string, nullable: true, description: "Null when there is nothing but tool calls."}
        refusal: {type: string, nullable: true, description: "Why the model declines to answer, if its vendor says so; `content` has the same text."}
        reasoning_content: {type: string, description: "What the model thought before it answered, if its vendor shows that."}
        tool_calls:
          type: array
          minItems: 1
          items: {$ref: "#/components/schemas/ChatToolCall"}
    ChatToolCall:
      type: object
      required: [id, type, function]
      properties:
        id: {type: string}
        type: {type: string, enum: [function]}
        function:
          type: object
          required: [name, arguments]
          properties:
            name: {type: string}
            arguments: {type: string, description: "JSON, in a string, as the model wrote it."}
        extra_content: {$ref: "#/components/schemas/ExtraContent"}
    ChatUsage:
      type: object
      required: [prompt_tokens, completion_tokens, total_tokens]
      properties:
        prompt_tokens: {type: integer, format: int64, minimum: 0}
        completion_tokens: {type: integer, format: int64, minimum: 0}
        total_tokens: {type: integer, format: int64, minimum: 0}
        prompt_tokens_details:
          type: object
          description: Only when the backend took some of the input from its cache, or wrote some to it.
          required: [cached_tokens]
          properties:
            cached_tokens: {type: integer, format: int64, minimum: 0}
            cache_write_tokens: {type: integer, format: int64, minimum: 0}
        completion_tokens_details:
          type: object
          description: Only when the model used some of the output for thinking.
          required: [reasoning_tokens]
          properties:
            reasoning_tokens: {type: integer, format: int64, minimum: 0}
    ChatStreamEvent:
      description: The JSON of one frame of a stream; the frame `[DONE]` has none.
      oneOf:
        - $ref: "#/components/schemas/ChatChunk"
        - $ref: "../common.yaml#/components/schemas/ErrorResponse"
    ChatChunk:
      type: object
      description: >-
        One piece. `policy_outcome`, `route`, `latency_ms`, `correlation_id` and `tenant_id` ride on the piece with the
        finish_reason or, with include_usage, on the one with the usage. `usage` is there with include_usage only, and null but
        on that piece.
      required: [id, object, created, model, choices]
      properties:
        id: {type: string}
        object: {type: string, enum: [chat.completion.chunk]}
        created: {type: integer, format: int64, description: "Unix seconds."}
        model: {type: string, description: "As it was asked for: who answers is known at the end, and `route` tells."}
        choices:
          type: array
          maxItems: 1
          items:
            type: object
            required: [index, delta, finish_reason]
            properties:
              index: {type: integer, enum: [0]}
              delta: {$ref: "#/components/schemas/ChatDelta"}
              finish_reason: {type: string, nullable: true}
        usage:
          type: object
          nullable: true
          required: [prompt_tokens, completion_tokens, total_tokens]
          properties:
            prompt_tokens: {type: integer, format: int64, minimum: 0}
            completion_tokens: {type: integer, format: int64, minimum: 0}
            total_tokens: {type: integer, format: int64, minimum: 0}
            prompt_tokens_details:
              type: object
              required: [cached_tokens]
              properties:
                cached_tokens: {type: integer, format: int64, minimum: 0}
                cache_write_tokens: {type: integer, format: int64, minimum: 0}
            completion_tokens_details:
              type: object
              required: [reasoning_tokens]
              properties:
                reasoning_tokens: {type: integer, format: int64, minimum: 0}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ChatDelta:
      type: object
      description: The vendor of the model may add members, as in a whole message.
      additionalProperties: true
      properties:
        role: {type: string, enum: [assistant]}
        content: {type: string}
        reasoning_content: {type: string, description: "To be appended."}
        refusal: {type: string, description: "At the end, the whole text once more if the model declines to answer."}
        tool_calls:
          type: array
          items:
            type: object
            required: [index, function]
            properties:
              index: {type: integer, minimum: 0, description: "Which call this is a piece of."}
              id: {type: string, description: "On a call's first piece."}
              type: {type: string, enum: [function]}
              extra_content: {$ref: "#/components/schemas/ExtraContent"}
              function:
                type: object
                required: [arguments]
                properties:
                  name: {type: string, description: "On a call's first piece."}
                  arguments: {type: string, description: "To be appended."}

    EmbeddingsRequest:
      type: object
      x-agentos-example: examples/embeddings-base64.request.json
      required: [model, input]
      properties:
        model: {$ref: "#/components/schemas/ModelRef"}
        input:
          oneOf:
            - type: string
            - type: array
              minItems: 1
              maxItems: 2048
              items: {type: string}
            - type: array
              description: The tokens of one text.
              minItems: 1
              items: {type: integer, format: int64, minimum: 0}
            - type: array
              description: The tokens of several texts.
              minItems: 1
              maxItems: 2048
              items:
                type: array
                items: {type: integer, format: int64, minimum: 0}
        encoding_format:
          type: string
          enum: [float, base64]
          default: float
          nullable: true
          description: '`base64` is the vector as little-endian 32-bit floats.'
        dimensions: {type: integer, minimum: 1, nullable: true, description: "Asks for shorter vectors. More than the model has is 400."}
        request_id: {type: string, nullable: true, description: "AgentOS's own: identifies the call. A repetition is a new call, and counts."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    EmbeddingList:
      type: object
      x-agentos-example: examples/embeddings-base64.response.json
      required: [object, data, model, usage, policy_outcome, route, latency_ms, correlation_id, tenant_id]
      properties:
        object: {type: string, enum: [list]}
        data:
          type: array
          minItems: 1
          items:
            type: object
            required: [object, index, embedding]
            properties:
              object: {type: string, enum: [embedding]}
              index: {type: integer, minimum: 0}
              embedding: {$ref: "#/components/schemas/Vector"}
        model: {type: string, description: "The full name of the model that answered."}
        usage:
          type: object
          required: [prompt_tokens, total_tokens]
          properties:
            prompt_tokens: {type: integer, format: int64, minimum: 0}
            total_tokens: {type: integer, format: int64, minimum: 0}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Vector:
      description: Numbers; or, asked for as base64, little-endian 32-bit floats.
      oneOf:
        - type: array
          items: {type: number, format: float}
        - type: string
          format: byte

    MessagesRequest:
      type: object
      description: >-
        Anthropic's Messages format. Refused by name: `thread`, `container`, `mcp_servers`, `inference_geo`, `compaction`,
        `resumption`.
      required: [model, messages]
      properties:
        model: {$ref: "#/components/schemas/ModelRef"}
        max_tokens: {type: integer, format: int64, minimum: 1, nullable: true, description: "Required, except for counting tokens."}
        stream: {type: boolean, default: false, nullable: true}
        system: {$ref: "#/components/schemas/MessageContent"}
        messages:
          type: array
          minItems: 1
          items:
            type: object
            required: [role, content]
            properties:
              role: {type: string, enum: [user, assistant, system]}
              content: {$ref: "#/components/schemas/MessageContent"}
        tools:
          type: array
          nullable: true
          maxItems: 512
          description: No two of one name.
          items:
            type: object
            required: [name, input_schema]
            properties:
              type: {type: string, enum: [custom], nullable: true}
              name: {type: string, pattern: "^[a-zA-Z0-9_-]{1,128}$"}
              description: {type: string, nullable: true}
              input_schema: {type: object, additionalProperties: true}
              defer_loading: {type: boolean, nullable: true, description: "The tool is offered once a `tool_reference` or a call names it."}
              strict: {type: boolean, nullable: true}
              cache_control: {$ref: "#/components/schemas/MessageCacheMark"}
        tool_choice:
          type: object
          nullable: true
          required: [type]
          properties:
            type: {type: string, enum: [auto, any, tool, none]}
            name: {type: string, nullable: true, description: "For the type `tool`."}
            disable_parallel_tool_use: {type: boolean, nullable: true}
        temperature: {type: number, minimum: 0, maximum: 1, nullable: true}
        top_p: {type: number, minimum: 0, maximum: 1, nullable: true}
        stop_sequences: {type: array, nullable: true, maxItems: 16, items: {type: string, minLength: 1}}
        thinking:
          type: object
          nullable: true
          required: [type]
          properties:
            type: {type: string, enum: [enabled, adaptive, between_tools, disabled]}
            budget_tokens: {type: integer, format: int64, minimum: 1024, nullable: true, description: "Required for `enabled`."}
            display: {type: string, nullable: true, description: "`summarized`, or `omitted` for an answer without thinking blocks."}
        output_config:
          type: object
          nullable: true
          properties:
            effort: {type: string, enum: [low, medium, high, xhigh, max], nullable: true}
            format:
              type: object
              nullable: true
              required: [type, schema]
              properties:
                type: {type: string, enum: [json_schema]}
                schema: {type: object, additionalProperties: true}
        cache_control: {$ref: "#/components/schemas/MessageCacheMark"}
    MessageContent:
      description: A text, or blocks. `system` has only texts.
      oneOf:
        - {type: string}
        - type: array
          items:
            type: object
            additionalProperties: true
            description: A block with the members that Anthropic's format gives its type.
            required: [type]
            properties:
              type: {type: string, enum: [text, image, document, tool_use, tool_result, thinking, redacted_thinking]}
              cache_control: {$ref: "#/components/schemas/MessageCacheMark"}
    MessageCacheMark:
      type: object
      nullable: true
      required: [type]
      properties:
        type: {type: string, enum: [ephemeral]}
        ttl: {type: string, enum: [5m, 1h], nullable: true}
    Message:
      type: object
      description: An answer. In `message_start` it has no content, no stop reason, and none of the members after `usage`.
      required: [id, type, role, model, content, stop_reason, stop_sequence, usage]
      properties:
        id: {type: string}
        type: {type: string, enum: [message]}
        role: {type: string, enum: [assistant]}
        model: {type: string}
        content: {type: array, items: {$ref: "#/components/schemas/MessageBlock"}}
        stop_reason: {type: string, nullable: true, description: "`end_turn`, `max_tokens`, `stop_sequence`, `tool_use` or `refusal`."}
        stop_sequence: {type: string, nullable: true}
        usage: {$ref: "#/components/schemas/MessageUsage"}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    MessageBlock:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [text, thinking, redacted_thinking, tool_use]}
        text: {type: string}
        thinking: {type: string}
        signature: {type: string, description: "Of `thinking`; opaque."}
        data: {type: string, description: "Of `redacted_thinking`; opaque."}
        id: {type: string, description: "Of `tool_use`, like `name` and `input`."}
        name: {type: string}
        input: {type: object, additionalProperties: true, description: "What a model wrote that is no JSON object is the text `invalid_arguments` in it."}
    MessageUsage:
      type: object
      required: [input_tokens, cache_creation_input_tokens, cache_read_input_tokens, output_tokens]
      properties:
        input_tokens: {type: integer, format: int64, minimum: 0, description: "Without the next two."}
        cache_creation_input_tokens: {type: integer, format: int64, minimum: 0}
        cache_read_input_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens_details:
          type: object
          properties:
            thinking_tokens: {type: integer, format: int64, minimum: 0}
    MessageStreamEvent:
      type: object
      description: The JSON of one frame. Its type says which members it has.
      required: [type]
      properties:
        type:
          type: string
          enum: [message_start, content_block_start, content_block_delta, content_block_stop, message_delta, message_stop, ping, error]
        message: {$ref: "#/components/schemas/Message"}
        index: {type: integer, minimum: 0}
        content_block: {$ref: "#/components/schemas/MessageBlock"}
        delta:
          type: object
          properties:
            type: {type: string, enum: [text_delta, thinking_delta, signature_delta, input_json_delta]}
            text: {type: string}
            thinking: {type: string}
            signature: {type: string}
            partial_json: {type: string}
            stop_reason: {type: string}
            stop_sequence: {type: string, nullable: true}
        usage: {$ref: "#/components/schemas/MessageUsage"}
        error: {$ref: "../common.yaml#/components/schemas/Error"}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    TokenCount:
      type: object
      required: [input_tokens, tenant_id, correlation_id]
      properties:
        input_tokens: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    ResponseRequest:
      type: object
      description: OpenAI's Responses format. The Schemas Appendix lists what is honoured, ignored and refused.
      x-agentos-refused: [conversation, prompt, messages]
      required: [model]
      properties:
        model: {$ref: "#/components/schemas/ModelRef"}
        input:
          description: A message of the user, or items. It may be left out with `previous_response_id` or `instructions`.
          oneOf:
            - type: string
              nullable: true
            - type: array
              items: {$ref: "#/components/schemas/ResponseItem"}
        instructions: {type: string, nullable: true, description: "A system message before all others, for this response only."}
        previous_response_id: {type: string, nullable: true, description: "The stored response whose conversation this one continues."}
        store: {type: boolean, default: true, nullable: true}
        stream: {type: boolean, default: false, nullable: true}
        metadata: {type: object, nullable: true, maxProperties: 16, additionalProperties: {type: string}, description: "Keys of 64 and values of 512 characters at most."}
        tools:
          type: array
          nullable: true
          description: At most 512, including those in namespaces.
          items: {$ref: "#/components/schemas/ResponseTool"}
        tool_choice:
          description: 'An object has the `type` `function` or `custom` and a `name`, or the `type` `allowed_tools` with `mode` and `tools`.'
          oneOf:
            - type: string
              nullable: true
              enum: [auto, none, required]
            - type: object
              additionalProperties: true
        parallel_tool_calls: {type: boolean, nullable: true}
        temperature: {type: number, minimum: 0, maximum: 2, nullable: true, description: "Left out, the model's own."}
        top_p: {type: number, minimum: 0, maximum: 1, nullable: true, description: "Left out, the model's own."}
        max_output_tokens: {type: integer, format: int64, minimum: 1, nullable: true}
        reasoning:
          type: object
          nullable: true
          properties:
            effort: {type: string, nullable: true, description: "How long the model should think, in its vendor's words, such as `low`."}
            summary: {type: string, nullable: true, description: "Asks the model to show its thoughts: `auto`, `concise` or `detailed`."}
        prompt_cache_key: {type: string, nullable: true}
        text:
          type: object
          nullable: true
          properties:
            verbosity: {type: string, nullable: true}
            format: {$ref: "#/components/schemas/ResponseFormat"}
        include: {type: array, nullable: true, items: {type: string}, description: "`reasoning.encrypted_content` is always included."}
        background: {type: boolean, nullable: true, description: "`true` is refused."}
        top_logprobs: {type: integer, enum: [0], nullable: true}
        presence_penalty: {type: number, nullable: true, description: "From -2 to 2."}
        frequency_penalty: {type: number, nullable: true, description: "From -2 to 2."}
        request_id: {type: string, nullable: true, description: "AgentOS's own: identifies the call. A repetition is a new call, and counts."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    ResponseItem:
      type: object
      description: >-
        An item of the input or the output, with the members that OpenAI's format gives its type. Outputs have `reasoning`, `message`,
        `function_call` and `custom_tool_call`. An input item without a type is a message.
      additionalProperties: true
      properties:
        type:
          type: string
          nullable: true
          enum: [message, reasoning, function_call, function_call_output, custom_tool_call, custom_tool_call_output, item_reference, additional_tools,
            web_search_call, tool_search_call, tool_search_output]
        id: {type: string, nullable: true}
    ResponseTool:
      type: object
      description: A tool of the type `function`, `custom` or `namespace`, with the members that OpenAI's format gives its type.
      additionalProperties: true
      required: [type]
      properties:
        type: {type: string}
    ResponseFormat:
      type: object
      nullable: true
      description: With the type `json_schema`, it has `name` and `schema`, and may have `description` and `strict`.
      additionalProperties: true
      required: [type]
      properties:
        type: {type: string, enum: [text, json_object, json_schema]}
    Response:
      type: object
      title: ResponseObject
      description: Its other members repeat the request's settings, or their defaults in OpenAI's format.
      additionalProperties: true
      required: [id, object, created_at, completed_at, status, incomplete_details, error, model, output, usage, previous_response_id, store]
      properties:
        id: {type: string}
        object: {type: string, enum: [response]}
        created_at: {type: integer, format: int64, description: "Unix seconds."}
        completed_at: {type: integer, format: int64, nullable: true}
        status: {type: string, enum: [in_progress, completed, incomplete, failed]}
        incomplete_details:
          type: object
          nullable: true
          required: [reason]
          properties:
            reason: {type: string, enum: [max_output_tokens, content_filter]}
        error: {$ref: "#/components/schemas/ResponseFailure"}
        model: {type: string, description: "The full name of the model that answered; until then, the name that was asked for."}
        output:
          type: array
          items: {$ref: "#/components/schemas/ResponseItem"}
        usage:
          type: object
          nullable: true
          required: [input_tokens, output_tokens, total_tokens, input_tokens_details, output_tokens_details]
          properties:
            input_tokens: {type: integer, format: int64, minimum: 0}
            output_tokens: {type: integer, format: int64, minimum: 0}
            total_tokens: {type: integer, format: int64, minimum: 0}
            input_tokens_details:
              type: object
              properties:
                cached_tokens: {type: integer, format: int64, minimum: 0}
                cache_write_tokens: {type: integer, format: int64, minimum: 0}
            output_tokens_details:
              type: object
              properties:
                reasoning_tokens: {type: integer, format: int64, minimum: 0}
        previous_response_id: {type: string, nullable: true}
        store: {type: boolean, description: "Whether the response is stored. If it isn't although the request asked for that, `store_error` says why."}
        store_error: {$ref: "#/components/schemas/ResponseFailure"}
        policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
        route: {$ref: "#/components/schemas/Route"}
        latency_ms: {type: integer, format: int64, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ResponseFailure:
      type: object
      nullable: true
      required: [code, message]
      properties:
        code: {type: string}
        message: {type: string}
    ResponseEvent:
      type: object
      description: One event of a stream, with the members that OpenAI's format gives its type.
      additionalProperties: true
      required: [type, sequence_number]
      properties:
        type: {type: string, pattern: "^response[.]"}
        sequence_number: {type: integer, format: int64, minimum: 0}
        response: {$ref: "#/components/schemas/Response"}
        item: {$ref: "#/components/schemas/ResponseItem"}
    ResponseDeleted:
      type: object
      required: [id, object, deleted, tenant_id, correlation_id]
      properties:
        id: {type: string}
        object: {type: string, enum: [response]}
        deleted: {type: boolean, enum: [true]}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    Model:
      type: object
      required: [model_id, provider, capabilities]
      properties:
        model_id: {type: string, description: "The full name, with the backend."}
        provider: {type: string, description: "The backend's name."}
        capabilities: {type: array, items: {$ref: "#/components/schemas/Capability"}}
        unsupported_inputs: {type: array, minItems: 1, items: {type: string}, description: "Of `image`, `file` and `tools`, those that the model is known not to take; more may come. Others may be refused, too."}
        max_output_tokens: {type: integer, format: int64, minimum: 1, description: "Absent when the backend does not say."}
        context_window_tokens: {type: integer, format: int64, minimum: 1, description: "Absent when the backend does not say."}
        price:
          type: object
          description: What calls are charged, without cache or long context.
          required: [input_usd_per_million, output_usd_per_million]
          properties:
            input_usd_per_million: {type: number, minimum: 0}
            output_usd_per_million: {type: number, minimum: 0}
        replaces: {type: string, description: "The full name of the retired model in whose place this one serves the automatic tiers at the node that responds."}
        unpriced: {type: boolean, description: "True if no price is known for the model. A call is charged by the cost or the model that its response names, or else the default price."}
        tiers:
          type: array
          description: Of the tiers that the tenant may use, those that the model serves; absent when it serves none.
          minItems: 1
          items: {$ref: "#/components/schemas/Tier"}
    OpenAIModel:
      type: object
      description: A model as OpenAI's clients read it.
      required: [id, object, created, owned_by]
      properties:
        id: {type: string, description: "The model_id."}
        object: {type: string, enum: [model]}
        created: {type: integer, format: int64, description: "Unix seconds."}
        owned_by: {type: string}
        type: {type: string, enum: [model], description: "With the header `anthropic-version`, like the next four."}
        display_name: {type: string}
        created_at: {type: string, format: date-time}
        max_input_tokens: {type: integer, format: int64}
        max_tokens: {type: integer, format: int64}
    ModelList:
      type: object
      required: [models, object, data, next_cursor, tenant_id, correlation_id]
      properties:
        models: {type: array, items: {$ref: "#/components/schemas/Model"}}
        object: {type: string, enum: [list]}
        data:
          type: array
          description: The same models, in the same order.
          items: {$ref: "#/components/schemas/OpenAIModel"}
        next_cursor: {type: string, nullable: true, description: "Always null."}
        has_more: {type: boolean, description: "With the header `anthropic-version`, like the next two."}
        first_id: {type: string, nullable: true}
        last_id: {type: string, nullable: true}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ModelResponse:
      type: object
      description: As AgentOS's own readers and OpenAI's clients read it, in one.
      required: [model, id, object, created, owned_by, tenant_id, correlation_id]
      properties:
        model: {$ref: "#/components/schemas/Model"}
        id: {type: string, description: "The model_id."}
        object: {type: string, enum: [model]}
        created: {type: integer, format: int64, description: "Unix seconds."}
        owned_by: {type: string}
        type: {type: string, enum: [model], description: "With the header `anthropic-version`, like the next four."}
        display_name: {type: string}
        created_at: {type: string, format: date-time}
        max_input_tokens: {type: integer, format: int64}
        max_tokens: {type: integer, format: int64}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    InvokeRequest:
      type: object
      x-agentos-example: examples/models-invoke-embed.request.json
      required: [request]
      properties:
        request: {$ref: "#/components/schemas/Invocation"}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    Invocation:
      type: object
      required: [operation, input]
      properties:
        request_id: {type: string, nullable: true, description: "Left out, one is made. A repetition is a new call, and counts."}
        operation: {$ref: "#/components/schemas/Capability"}
        model_ref: {type: string, default: "tier:fast", nullable: true, description: "A model_ref."}
        requirements: {$ref: "#/components/schemas/Requirements"}
        generation: {$ref: "#/components/schemas/Generation"}
        input:
          description: Messages for the operation `chat`, texts for `embed`.
          anyOf:
            - $ref: "#/components/schemas/ChatInput"
            - $ref: "#/components/schemas/EmbedInput"
    ChatInput:
      type: object
      required: [messages]
      properties:
        messages:
          type: array
          minItems: 1
          items: {$ref: "#/components/schemas/InvokeMessage"}
        tools:
          type: array
          nullable: true
          items: {$ref: "#/components/schemas/InvokeTool"}
        tool_choice:
          type: string
          nullable: true
          description: '`auto`, `none`, `required`, or the name of one of the tools.'
    EmbedInput:
      type: object
      required: [texts]
      properties:
        texts:
          type: array
          minItems: 1
          maxItems: 2048
          items: {type: string, nullable: true}
        encoding_format: {type: string, enum: [float, base64], default: float, nullable: true}
    Requirements:
      type: object
      nullable: true
      description: Bounds of the route; left out or 0 is none. What is not known of a model is not held against it.
      properties:
        max_latency_ms: {type: integer, format: int64, minimum: 0, nullable: true}
        max_cost_usd: {type: number, minimum: 0, nullable: true}
        min_context_tokens: {type: integer, format: int64, minimum: 0, nullable: true}
    Generation:
      type: object
      nullable: true
      description: Left out, the model's own. Without meaning for `embed`.
      properties:
        temperature: {type: number, minimum: 0, maximum: 2, nullable: true}
        top_p: {type: number, minimum: 0, maximum: 1, nullable: true}
        max_output_tokens: {type: integer, format: int64, minimum: 1, nullable: true}
    InvokeMessage:
      type: object
      required: [role]
      properties:
        role: {type: string, enum: [system, user, assistant, tool]}
        content: {type: string, nullable: true}
        name: {type: string, nullable: true}
        tool_calls:
          type: array
          nullable: true
          items:
            type: object
            nullable: true
            properties:
              tool_call_id: {type: string, nullable: true}
              tool_id: {type: string, nullable: true}
              name: {type: string, nullable: true}
              arguments: {x-agentos-untyped: any JSON, description: "As in the answer."}
        tool_call_id: {type: string, nullable: true, description: "Of a tool's message: the call that it answers."}
        files:
          type: array
          nullable: true
          maxItems: 20
          description: Uploaded files that the model gets before the content. They need the scope `runs:read`.
          items:
            type: object
            required: [file_id]
            properties:
              file_id: {$ref: "../common.yaml#/components/schemas/Id"}
        reasoning_content: {type: string, nullable: true, description: "Of an assistant's message: as in the answer."}
        vendor_state:
          type: object
          nullable: true
          description: "Of an assistant's message: as in the answer. Without it, some vendors refuse to go on after a tool call."
          properties:
            dialect: {type: string}
            data: {x-agentos-untyped: any JSON}
    InvokeTool:
      type: object
      required: [name]
      properties:
        tool_id: {type: string, nullable: true}
        name: {type: string, minLength: 1, description: "As the model knows it. No two alike."}
        description: {type: string, nullable: true}
        input_schema: {x-agentos-untyped: passed to the backend, description: "A JSON Schema."}
        strict: {type: boolean, default: false, nullable: true, description: "The arguments are to follow the schema to the letter."}
    InvokeResponse:
      type: object
      x-agentos-example: examples/models-invoke-embed.response.json
      required: [response, traceparent, tenant_id, correlation_id]
      properties:
        response:
          type: object
          required: [request_id, status, output, usage, latency_ms, policy_outcome, route]
          properties:
            request_id: {type: string}
            status: {type: string, enum: [ok], description: "A call that fails is answered with an error."}
            output:
              oneOf:
                - $ref: "#/components/schemas/ChatOutput"
                - $ref: "#/components/schemas/EmbeddingOutput"
              discriminator:
                propertyName: type
                mapping:
                  chat: "#/components/schemas/ChatOutput"
                  embedding: "#/components/schemas/EmbeddingOutput"
            usage: {$ref: "../common.yaml#/components/schemas/Usage"}
            latency_ms: {type: integer, format: int64, minimum: 0}
            policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
            route: {$ref: "#/components/schemas/Route"}
        traceparent: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    ChatOutput:
      type: object
      required: [type, message, tool_calls]
      properties:
        type: {type: string, enum: [chat]}
        message:
          type: object
          required: [role, content]
          properties:
            role: {type: string, enum: [assistant]}
            content: {type: string}
            reasoning_content: {type: string, description: "What the model thought, if its vendor shows it."}
            vendor_state:
              type: object
              description: "What the vendor wants back, unchanged, with this message in the next call."
              required: [dialect, data]
              properties:
                dialect: {type: string}
                data: {x-agentos-untyped: any JSON, description: "For the vendor alone."}
        finish_reason:
          type: string
          description: "Why the answer ended: `stop`, `length` (it reached its bound, maybe in the middle of a tool call), `tool_calls`, `content_filter`. More may come."
        tool_calls:
          type: array
          items:
            type: object
            required: [tool_call_id, name, arguments]
            properties:
              tool_call_id: {type: string}
              tool_id: {type: string, description: "Absent when the model named a tool that was not offered."}
              name: {type: string}
              arguments: {x-agentos-untyped: any JSON, description: "The object that the model gave. What is no JSON, or was cut off, is a string, as the model wrote it."}
    EmbeddingOutput:
      type: object
      required: [type, embeddings]
      properties:
        type: {type: string, enum: [embedding]}
        embeddings:
          type: array
          minItems: 1
          items:
            type: object
            required: [index, vector]
            properties:
              index: {type: integer, minimum: 0}
              vector: {$ref: "#/components/schemas/Vector"}
    ExplainResponse:
      type: object
      required: [explanation, tenant_id, correlation_id]
      properties:
        explanation:
          type: object
          required: [decision, policy_outcome, reservation]
          properties:
            decision:
              type: object
              required: [model_ref, candidates]
              properties:
                model_ref: {type: string}
                candidates:
                  type: array
                  items: {$ref: "#/components/schemas/Considered"}
            policy_outcome: {$ref: "../common.yaml#/components/schemas/PolicyOutcome"}
            reservation:
              type: object
              description: What would be held back of the budgets; zero when nothing would be called.
              required: [tokens, cost_usd]
              properties:
                tokens: {type: integer, format: int64, minimum: 0}
                cost_usd: {type: number, minimum: 0}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Considered:
      type: object
      description: A model that the route looked at. What the tenant may not use does not exist here either.
      required: [backend, model, chosen, reasons]
      properties:
        backend: {type: string}
        model: {type: string}
        chosen: {type: boolean, description: "It would be asked first."}
        order: {type: integer, minimum: 1, description: "Its place among those to be tried; absent when it is none of them."}
        reasons:
          type: array
          items:
            type: object
            required: [check, ok, detail]
            properties:
              check: {type: string, description: "entitlement, capability, min_context_tokens, max_cost_usd, max_latency_ms or health."}
              ok: {type: boolean}
              detail: {type: string}

    PolicyCheckRequest:
      type: object
      required: [policy_check]
      properties:
        policy_check:
          type: object
          required: [content]
          properties:
            request_id: {type: string, nullable: true, description: "Left out, one is made."}
            content:
              type: object
              required: [text]
              properties:
                type: {type: string, enum: [text], default: text, nullable: true}
                text: {type: string}
            ruleset: {type: string, nullable: true, description: "A policy_id; left out, the tenant's default policy. One that is not there is 404."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PolicyCheckResponse:
      type: object
      required: [policy_result, tenant_id, correlation_id]
      properties:
        policy_result:
          type: object
          required: [request_id, decision, reasons, redactions]
          properties:
            request_id: {type: string}
            decision: {type: string, enum: [allowed, blocked, redacted]}
            reasons: {type: array, items: {type: string}}
            redactions: {type: array, items: {$ref: "../common.yaml#/components/schemas/Redaction"}}
            unrestored_placeholders: {type: integer, minimum: 1, description: "As in every policy outcome. A check restores nothing, so it leaves this out."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    RedactionType:
      type: string
      enum: [email, phone, card, iban, ssn, ip, secret]
    Exception:
      type: object
      deprecated: true
      x-internal: true
      description: The former name of `RedactionException`. It is marked as internal because a Java class of this name doesn't compile.
      properties:
        text: {type: string, minLength: 1, maxLength: 512}
        pattern: {type: string, minLength: 1, maxLength: 1024}
    RedactionException:
      type: object
      description: "An entry in a ruleset's `allow` list. It exempts text that `redact` or `custom` has matched from redaction. Set either `text` or `pattern`."
      properties:
        text: {type: string, minLength: 1, maxLength: 512, description: "Text that would be redacted is left unchanged if it equals this value."}
        pattern: {type: string, minLength: 1, maxLength: 1024, description: "Text that would be redacted is left unchanged if this regular expression (RE2) matches all of it."}
    Expression:
      type: object
      description: "A named pattern in a ruleset's `custom` or `deny` list. The name appears in the replacement text `[REDACTED:custom:<name>]`, or in the reason `deny:<name>` of a blocked call."
      required: [name, pattern]
      properties:
        name: {$ref: "../common.yaml#/components/schemas/Name"}
        pattern:
          type: string
          minLength: 1
          maxLength: 1024
          description: "A regular expression (RE2), in which a space matches any Unicode space. It must not match the empty string, and its longest possible match must be at most 512 bytes: write `\\d{4,16}`, not `\\d+`."
        direction: {type: string, enum: [in, out, both], default: both, nullable: true, description: "Whether the rule applies to the model's input (`in`), its output (`out`) or `both`. In a `reversible` ruleset, a `custom` pattern with `both` applies only to the input."}
    Limits:
      type: object
      nullable: true
      description: "Token limits of one model call. 0 means no limit."
      properties:
        max_input_tokens: {type: integer, format: int64, minimum: 0, nullable: true, description: "A call with more input tokens is refused with `policy_blocked`. A run trims its history to fit. Default: no limit."}
        max_output_tokens: {type: integer, format: int64, minimum: 0, nullable: true, description: "The maximum length of the model's answer, in tokens. Default: no limit."}
    RulesetRequest:
      type: object
      required: [ruleset]
      properties:
        ruleset:
          type: object
          properties:
            policy_id: {type: string, nullable: true, description: "The object's id. If you send this field, it must equal the id in the request's URL path."}
            tenant_id: {type: string, nullable: true, description: "If you send this field, it must name the caller's tenant; otherwise the response is 403."}
            redact:
              type: array
              nullable: true
              maxItems: 7
              description: "Built-in types of sensitive data to replace with `[REDACTED:<type>]`, in model input and output. With `reversible`, only the input is redacted, and each value gets its own placeholder, which the node turns back into the value in the model's answer. When left out, a new ruleset gets all types, and a stored one keeps its list. Other values, such as names, pass; docs/reference/governance.md#redaction lists them."
              items: {$ref: "#/components/schemas/RedactionType"}
            custom:
              type: array
              nullable: true
              maxItems: 32
              description: "Your own patterns to replace with `[REDACTED:custom:<name>]`. `custom` and `deny` together may have at most 32 patterns."
              items: {$ref: "#/components/schemas/Expression"}
            deny:
              type: array
              nullable: true
              maxItems: 32
              description: "Patterns of forbidden text. A match blocks the model call, or the run of an agent that calls a tool without a model (`only_tool`), with the error `policy_blocked` and the reason `deny:<name>`."
              items: {$ref: "#/components/schemas/Expression"}
            allow:
              type: array
              nullable: true
              maxItems: 256
              description: "Exceptions to `redact` and `custom`: text to leave unchanged, such as your organisation's own addresses. They don't apply to `deny`."
              items: {$ref: "#/components/schemas/RedactionException"}
            reversible:
              type: boolean
              nullable: true
              description: "With `true`, the model gets a placeholder for each redacted value, and the values are restored in its answer and in the arguments of its tool calls; see docs/reference/governance.md#reversible-rulesets. When left out, it is `false` if `redact` is given. Otherwise a new ruleset gets `true`, and a stored one keeps its value. On a route, this field has no effect: set the route's `restore_values`."
            trust_own_servers:
              type: boolean
              nullable: true
              description: "With `true` and `reversible`, the tenant's own model servers read most values themselves; see docs/reference/governance.md#reversible-rulesets. When left out, it follows the rule of `reversible`. Needs store version 23."
            report_only:
              type: boolean
              nullable: true
              default: false
              description: "With `true`, no text or file is redacted or blocked, and the `reasons` in a call's `policy_outcome` report what the rules found. The token limits in `limits` still apply."
            files:
              type: string
              nullable: true
              enum: [allow, refuse]
              description: "Whether models may receive images and PDFs, which rules can't inspect. Default: `refuse` if a `deny` rule applies to input, else `allow`."
            limits: {$ref: "#/components/schemas/Limits"}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    Ruleset:
      type: object
      required: [tenant_id, policy_id, redact, limits]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        policy_id: {$ref: "../common.yaml#/components/schemas/Name"}
        redact: {type: array, items: {$ref: "#/components/schemas/RedactionType"}}
        custom: {type: array, description: "Absent when there are none.", items: {$ref: "#/components/schemas/Expression"}}
        deny: {type: array, description: "Absent when there are none.", items: {$ref: "#/components/schemas/Expression"}}
        allow: {type: array, description: "Absent when there are none.", items: {$ref: "#/components/schemas/RedactionException"}}
        reversible: {type: boolean, description: "Absent is false."}
        trust_own_servers: {type: boolean, description: "Absent is false."}
        report_only: {type: boolean, description: "Absent is false."}
        files: {type: string, enum: [allow, refuse], description: "Whether models may get images and PDFs. Absent, `deny` decides."}
        limits:
          type: object
          description: Tokens of one chat; absent is no limit.
          properties:
            max_input_tokens: {type: integer, format: int64, minimum: 1}
            max_output_tokens: {type: integer, format: int64, minimum: 1}
        created_at: {$ref: "#/components/schemas/MadeAt"}
        updated_at: {$ref: "#/components/schemas/MadeAt"}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    MadeAt:
      type: string
      format: date-time
      pattern: "Z$"
      description: RFC 3339 in UTC. Absent on the built-in rulesets.
    RulesetResponse:
      type: object
      required: [ruleset, tenant_id, correlation_id]
      properties:
        ruleset: {$ref: "#/components/schemas/Ruleset"}
        warnings: {type: array, items: {type: string}, description: "The stored patterns that contain a backspace or end with a line break. A put refuses such patterns."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    RulesetList:
      type: object
      required: [rulesets, next_cursor, tenant_id, correlation_id]
      properties:
        rulesets: {type: array, items: {$ref: "#/components/schemas/Ruleset"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}

    UsageGroup:
      type: string
      description: '`window` is the day (`2026-11-25`) or the month (`2026-11`).'
      enum: [window, principal, agent, model, operation, organization, executor]
    UsageResponse:
      type: object
      required: [usage, tenant_id, correlation_id]
      properties:
        usage:
          type: object
          required: [from, to, window, group_by, rows, budgets]
          properties:
            from: {$ref: "../common.yaml#/components/schemas/Time"}
            to: {$ref: "../common.yaml#/components/schemas/Time"}
            window: {type: string, enum: [day, month]}
            first_day: {type: string, format: date, description: "The first UTC day that the report covers."}
            last_day: {type: string, format: date, description: "The last UTC day that it covers."}
            group_by: {type: array, items: {$ref: "#/components/schemas/UsageGroup"}}
            rows: {type: array, description: "Sorted by their groups.", items: {$ref: "#/components/schemas/UsageRow"}}
            sales:
              type: array
              description: What partners were charged for priced runs. It is no part of `rows`.
              items:
                type: object
                required: [organization, partner_tenant_id, agent_id, runs, charged_usd]
                properties:
                  window: {type: string, description: "The day or month, in a report by window."}
                  organization: {type: string}
                  partner_tenant_id: {type: string}
                  agent_id: {type: string}
                  runs: {type: integer, format: int64, minimum: 0}
                  charged_usd: {type: number, minimum: 0}
            budgets: {type: array, items: {$ref: "#/components/schemas/Budget"}}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    UsageRow:
      type: object
      required: [group, requests, input_tokens, output_tokens, total_tokens, cost_usd, estimated]
      properties:
        group: {type: object, description: "One member for each of `group_by`; `agent` is empty for calls outside a run.", additionalProperties: {type: string}}
        requests: {type: integer, format: int64, minimum: 0}
        input_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens: {type: integer, format: int64, minimum: 0}
        total_tokens: {type: integer, format: int64, minimum: 0}
        cost_usd: {type: number, minimum: 0, description: "At most 9 decimals."}
        estimated: {type: boolean, description: "Some of it was estimated."}
    BudgetRule:
      type: object
      description: A budget for a principal, a user, an agent or a buyer.
      required: [budget_id, tenant_id, per, max_cost_usd, window, created_at, updated_at]
      properties:
        budget_id: {$ref: "../common.yaml#/components/schemas/Id"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        per: {type: string, enum: [principal, user, agent, buyer]}
        id: {type: string, maxLength: 256, description: "One principal, user, agent or buyer. Without it, each has this amount."}
        max_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: Zero refuses all paid calls.}
        window: {type: string, enum: [minute, hour, day, month, none], description: "With `none`, only runs are limited, and the amount is 0."}
        max_concurrent_runs: {type: integer, format: int64, minimum: 0, description: Only for a principal or a buyer.}
        lower_cap: {type: boolean, description: "Lowers a priced run's cap to the rest of the budget, instead of refusing the run. Omitted means `true`."}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
    BudgetPut:
      type: object
      required: [budget]
      properties:
        budget:
          type: object
          description: It needs `max_cost_usd` with `window`, or `max_concurrent_runs`, or all three.
          required: [per]
          properties:
            per: {type: string, enum: [principal, user, agent, buyer]}
            id: {type: string, maxLength: 256, description: "One principal, user, agent or buyer. Without it, each has this amount."}
            max_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: Zero refuses all paid calls.}
            window: {type: string, enum: [minute, hour, day, month, none], description: "With `none`, only runs are limited, and the amount is 0."}
            max_concurrent_runs: {type: integer, format: int64, minimum: 0, description: Only for a principal or a buyer.}
            lower_cap: {type: boolean, description: "Lowers a priced run's cap to the rest of the budget, instead of refusing the run. Omitted means `true`."}
    BudgetAnswer:
      type: object
      required: [budget, tenant_id, correlation_id]
      properties:
        budget: {$ref: "#/components/schemas/BudgetRule"}
        warnings: {type: array, items: {type: string}, description: "After a put: why the budget may have no effect."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    BudgetList:
      type: object
      required: [budgets, next_cursor, tenant_id, correlation_id]
      properties:
        budgets: {type: array, items: {$ref: "#/components/schemas/BudgetRule"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    BudgetCounterList:
      type: object
      required: [counters, next_cursor, tenant_id, correlation_id]
      properties:
        counters: {type: array, items: {$ref: "../common.yaml#/components/schemas/BudgetCounter"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        correlation_id: {type: string}
    Budget:
      type: object
      description: A budget in its current window. What is spent and what is reserved stand apart.
      required: [level, unit, window, limit, spent, reserved, resets_at]
      properties:
        level: {type: string, enum: [tenant, grant]}
        seller_tenant_id: {type: string, description: The tenant of this cluster that has set a grant's budget.}
        unit: {type: string, enum: [tokens, usd]}
        window: {type: string, enum: [minute, hour, day, month]}
        limit: {type: number, minimum: 0}
        spent: {type: number, minimum: 0}
        reserved: {type: number, minimum: 0}
        resets_at: {$ref: "../common.yaml#/components/schemas/Time"}
