openapi: 3.0.3
info: {title: A small contract that is sound, version: "1.02"}
tags: [{name: things}, {name: health}]
paths:
  /v1/things/{thing_id}:
    parameters:
      - {name: thing_id, in: path, required: true, schema: {$ref: "../common.yaml#/components/schemas/Name"}}
    get:
      operationId: thingsGet
      summary: Read a thing
      tags: [things]
      security: [{bearer: []}]
      x-agentos-scope: agents:read
      parameters:
        - $ref: "../common.yaml#/components/parameters/Consistency"
      responses:
        "200":
          description: The thing.
          headers: &headers
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ThingResponse"}
              examples: {thing: {externalValue: examples/things-get.response.json}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
    put:
      operationId: thingsPut
      summary: Write a thing
      tags: [things]
      security: [{bearer: []}]
      x-agentos-scope: agents:write
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ThingRequest"}
            examples: {thing: {externalValue: examples/things-put.request.json}}
      responses:
        "200":
          description: The thing.
          headers:
            <<: *headers
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ThingResponse"}
              examples: {thing: {externalValue: examples/things-put.response.json}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
  /v1/things/{thing_id}/events:
    parameters:
      - {name: thing_id, in: path, required: true, schema: {$ref: "../common.yaml#/components/schemas/Name"}}
    get:
      operationId: thingsEvents
      summary: Follow a thing
      tags: [things]
      security: [{bearer: []}]
      x-agentos-scope: events:read
      x-agentos-status: planned
      responses:
        "200":
          description: What happens to it.
          headers: *headers
          content:
            text/event-stream:
              schema: {$ref: "#/components/schemas/ThingEvent"}
              x-agentos-event: ThingEvent
              examples: {stream: {externalValue: examples/things-events.response.sse}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
components:
  securitySchemes:
    bearer: {$ref: "../common.yaml#/components/securitySchemes/bearer"}
  schemas:
    Colour: {type: string, enum: [red, green]}
    ThingRequest:
      type: object
      required: [thing]
      properties:
        thing:
          type: object
          required: [name, colour]
          properties:
            name: {type: string, minLength: 1, maxLength: 10}
            colour: {$ref: "#/components/schemas/Colour"}
            size: {type: integer, minimum: 1, maximum: 9}
            depth: {type: integer, minimum: 1, default: 2}
            labels: {type: object, additionalProperties: {type: string}, x-agentos-empty: omitted}
            parts: {type: array, nullable: true, maxItems: 3, items: {$ref: "../common.yaml#/components/schemas/Name"}}
    ThingResponse:
      type: object
      required: [thing, tenant_id, correlation_id]
      properties:
        thing:
          type: object
          required: [name, colour, made_at, size]
          properties:
            name: {type: string}
            colour: {$ref: "#/components/schemas/Colour"}
            made_at: {$ref: "../common.yaml#/components/schemas/Time"}
            size: {type: integer, nullable: true}
        tenant_id: {type: string}
        correlation_id: {type: string}
    ThingEvent:
      type: object
      x-agentos-example: examples/event.json
      required: [event]
      properties:
        event: {type: string, enum: [made, broken]}
