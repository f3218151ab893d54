openapi: 3.0.3
info:
  title: AgentOS v1.02, federation
  version: "1.02"
  description: >-
    What clusters of different organisations ask of each other, and what a cluster's own callers ask of its federation: who a
    node is and what it can do, runs that go elsewhere, their events, the relations to other organisations, and a tenant's
    rules of where its runs go.


    Two listeners serve it. The API listener is for the organisation's own principals, with an API key or a token. The federation
    listener is for nodes of paired organisations: it takes `peer` alone, and shows them nothing but what lists `peer` among its
    security. There, what is asked for a tenant carries a forward token as `Authorization: Bearer`, what is asked of the node
    itself carries none, and an API key is refused. A caller whose certificate is of no peering in force gets no connection at
    all, or an error.


    Runs and their events are as Stack A's document tells them. What it says of bodies holds here too: unknown fields are
    refused, except between nodes, null counts as absent unless it is said otherwise, and a body holds at most 1 MiB (ingest 4 MiB, a peer's forward
    2 MiB), is nested at most 64 deep, and names nothing twice in one object. GET also answers HEAD at the API listener, where
    every path also stands below `/stack-b`.
servers:
  - url: /
    description: A node's API, or its federation listener.
security:
  - bearer: []
  - apiKey: []
tags:
  - {name: peer, description: Who a node is and what it can do.}
  - {name: peers, description: The nodes that are known here.}
  - {name: runs, description: "Runs that go to another place, or have come from one."}
  - {name: events, description: Events that another organisation's node brings.}
  - {name: peerings, description: The relations to other organisations.}
  - {name: offers, description: "Agents, tools and models that organisations share, and their terms."}
  - {name: routes, description: A tenant's rules of where its runs go.}
  - {name: receipts, description: Signed records of runs that crossed a boundary.}
  - {name: health, description: Whether it serves.}
  - {name: joining, description: The two calls for callers that have no certificate yet.}
paths:
  /v1/peer/info:
    get:
      operationId: peerInfo
      summary: Tell who this node is
      description: >-
        At the federation listener a peer's certificate is enough, without a token; `tenant_id` is then absent.
      tags: [peer]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "#/components/parameters/FederationAddresses"}
        - {$ref: "#/components/parameters/Idle"}
        - {$ref: "#/components/parameters/FromCluster"}
        - {$ref: "#/components/parameters/ToCluster"}
        - {$ref: "#/components/parameters/Instance"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: Who this node is.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerInfoAnswer"}
              examples:
                one: {externalValue: examples/peer-info.response.json}
        "304":
          description: The caller has it already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peer:
    get:
      operationId: federationPeerInfo
      summary: Tell who this node is (second name)
      description: >-
        At the federation listener a peer's certificate is enough, without a token; `tenant_id` is then absent.
      tags: [peer]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: peers:read
      x-agentos-alias-of: peerInfo
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: Who this node is.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerInfoAnswer"}
              examples:
                one: {externalValue: examples/peer-info.response.json}
        "304":
          description: The caller has it already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/peer/capabilities:
    get:
      operationId: peerCapabilities
      summary: Tell what this node can do for the caller
      description: >-
        It names only what the caller may use. At the federation listener a peer's certificate is enough, and the answer holds
        `grants` and `members` beside the rest.
      tags: [peer]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: What this node can do.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerCapabilitiesAnswer"}
              examples:
                one: {externalValue: examples/peer-capabilities.response.json}
        "304":
          description: The caller has it already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peer/capabilities:
    get:
      operationId: federationPeerCapabilities
      summary: Tell what this node can do for the caller (second name)
      description: >-
        It names only what the caller may use. At the federation listener a peer's certificate is enough, and the answer holds
        `grants` and `members` beside the rest.
      tags: [peer]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: peers:read
      x-agentos-alias-of: peerCapabilities
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: What this node can do.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerCapabilitiesAnswer"}
              examples:
                one: {externalValue: examples/peer-capabilities.response.json}
        "304":
          description: The caller has it already.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {description: Names what is answered., schema: {type: string}}
            X-AgentOS-Ready: {description: "At the federation listener: whether the node takes new runs.", schema: {type: string, enum: ["true", "false"]}}
            X-AgentOS-Free-Slots: {description: "At the federation listener: how many runs it could begin at once.", schema: {type: integer, minimum: 0}}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
            X-AgentOS-Duplicates: {description: "At the federation listener: CLUSTER_ID/STACK_ID of the nodes that were seen running twice.", schema: {type: string}}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peers:
    get:
      operationId: peersList
      summary: List the nodes that are known
      description: >-
        Members of this cluster, nodes of paired organisations, and then the organisations that partners introduce; beside it who does not answer.
      tags: [peers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The nodes by stack id, then the cards by name.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeersAnswer"}
              examples:
                one: {externalValue: examples/peers-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peers/{stack_id}:
    parameters:
      - {$ref: "#/components/parameters/StackId"}
    get:
      operationId: peersGet
      summary: Tell all that is known of one node
      description: >-
        The name is that of a node, or of an organisation for its most available node. If it applies to several, a member of this
        cluster is returned with `namesakes`; without one, the answer is 409 with `details.candidates`.
      tags: [peers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peer.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerAnswer"}
              examples:
                one: {externalValue: examples/peers-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peers/{stack_id}:ping:
    parameters:
      - {$ref: "#/components/parameters/StackId"}
    post:
      operationId: peersPing
      summary: Ask a node of another organisation now
      description: >-
        This node asks it who it is, and tells how long the answer took. A member of this cluster is no peer of it: 400.
      tags: [peers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: It answered.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PingAnswer"}
              examples:
                one: {externalValue: examples/peers-ping.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peers/{organization}/{stack_id}:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
      - {$ref: "#/components/parameters/StackId"}
    get:
      operationId: peersGetOfOrganization
      summary: Show a node, named with its organisation
      tags: [peers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peer.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerAnswer"}
              examples:
                one: {externalValue: examples/peers-get-of-organization.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/peers/{organization}/{stack_id}:ping:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
      - {$ref: "#/components/parameters/StackId"}
    post:
      operationId: peersPingOfOrganization
      summary: Ping a node, named with its organisation
      description: >-
        This node asks it who it is, and tells how long the answer took. A member of this cluster is no peer of it: 400.
      tags: [peers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: peers:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: It answered.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PingAnswer"}
              examples:
                one: {externalValue: examples/peers-ping-of-organization.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/runs:forward:
    post:
      operationId: runsForward
      summary: Make a run where the caller wants it to go
      description: >-
        A principal asks at the API listener: the run belongs to its tenant, the selector narrows where it may go beside the tenant's
        routes, and its events are to be had at every node of this cluster. A selected node of this very cluster is leased the run,
        with the same answer. Nothing matches: 409 `unsupported_capability`; what matches is away: 503.


        A node asks a peer's federation listener with this same call, with `origin`, and with a token that has `runs:create`. It is run
        there only; the same run again is answered alike. A refusal whose `details.refused_attempt` is set holds for good for that
        attempt. An error whose `details.not_taken` is true was answered before anything was asked of the store: that request has made
        no run. A run that has come through this cluster before, or through too many: 508. With `Accept: text/event-stream`
        (feature `forward_stream`), a node may get the run's events after `origin.journal` as the answer. With `Prefer: collect-steps`,
        the steps of a withheld journal may arrive together.
      tags: [runs]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: runs:forward
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ForwardRequest"}
            examples:
              one: {externalValue: examples/runs-forward.request.json}
      responses:
        "200":
          description: >-
            The run was made, or is there already. The stream: for a node that asks for it: the run's events, as at `events_url`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ForwardAnswer"}
              examples:
                one: {externalValue: examples/runs-forward.response.json}
            text/event-stream:
              schema: {$ref: "#/components/schemas/EventFrame"}
              x-agentos-event: EventFrame
              examples:
                one: {externalValue: examples/runs-forward.response.sse}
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
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}:
    parameters:
      - {$ref: "#/components/parameters/RunId"}
    get:
      operationId: federationRunsGet
      summary: Show a run
      description: >-
        At the API listener, any run of the tenant; at the federation listener, one that the calling peer has forwarded.
      tags: [runs]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: runs:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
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
                one: {externalValue: examples/federation-runs-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}/events:
    parameters:
      - {$ref: "#/components/parameters/RunId"}
    get:
      operationId: federationRunsEvents
      summary: Follow a run's events
      description: >-
        At the API listener, of any run of the tenant; at the federation listener, of one that the calling peer has forwarded, by a token
        with `runs:read`.
      tags: [runs]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: events:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "#/components/parameters/AfterSequence"}
        - {$ref: "#/components/parameters/FromSequence"}
        - {$ref: "#/components/parameters/AfterEventId"}
        - {$ref: "#/components/parameters/LastEventId"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: >-
            The events after the sequence that the reader has. The stream: first `retry: 1000`, then one frame for each event: `id:` its
            sequence, `event: agentos.event`, `data:` the envelope on one line. A comment every 3 s keeps the connection. Deltas of a
            model's answer have no `id:`, and are not kept. Where events were cut off: `event: agentos.gap`, without `id:`, with
            `{"gap":{…}}` as its data. The stream ends after the final event.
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
                one: {externalValue: examples/federation-runs-events.response.sse}
        "204":
          description: The run has ended, and the reader has all of it.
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
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}:cancel:
    parameters:
      - {$ref: "#/components/parameters/RunId"}
    post:
      operationId: federationRunsCancel
      summary: Cancel a run
      description: >-
        A principal of the tenant gets the run; a run that has ended is 409. The peer that forwarded the run gets `cancel`, also before
        the run has come: the request is kept.
      tags: [runs]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: runs:cancel
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The request to cancel is kept.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CancelAnswer"}
              examples:
                one: {externalValue: examples/federation-runs-cancel.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}:conclude:
    parameters:
      - {$ref: "#/components/parameters/RunId"}
    post:
      operationId: federationRunsConclude
      summary: Tell how a run ended at its origin
      description: >-
        The peer that forwarded a run with `origin.final_ack` tells which event ended it there. A run that has not ended here with that
        event is superseded, and canceled if it goes on; one that has not come will be refused. Telling again changes nothing. `also` tells of more runs of the same principal in one call; what the answer
        leaves out of them has not been heard, and is told alone.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: runs:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ConcludeRequest"}
            examples:
              one: {externalValue: examples/federation-runs-conclude.request.json}
      responses:
        "200":
          description: What there is of the run here.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ConcludeAnswer"}
              examples:
                one: {externalValue: examples/federation-runs-conclude.response.json}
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
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}/calls/{tool_call_id}:resolve:
    parameters:
      - {$ref: "#/components/parameters/RunId"}
    post:
      operationId: federationCallsResolve
      summary: Give a call of a forwarded run its outcome
      description: >-
        The peer that forwarded a run with `origin.run_waiting` answers a question of the run or, if its grant has `calls:approve`, decides on a call. The same body again gets the
        same answer; another one, or one for a run that has ended, is 409.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: runs:read
      x-agentos-door: federation
      parameters:
        - name: tool_call_id
          in: path
          required: true
          schema: {$ref: "../common.yaml#/components/schemas/Id"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "../stack-a/openapi.yaml#/components/schemas/CallResolve"}
            examples:
              one: {externalValue: examples/federation-calls-resolve.request.json}
      responses:
        "200":
          description: The call, with its outcome.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "../stack-a/openapi.yaml#/components/schemas/CallAnswer"}
              examples:
                one: {externalValue: examples/federation-calls-resolve.response.json}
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
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/runs/{run_id}/files/{file_id}:
    get:
      operationId: federationRunsGetFile
      summary: Get a file of a forwarded run's output
      description: The origin copies each file in `output.artifacts` before the run ends there.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: runs:read
      x-agentos-door: federation
      parameters:
        - {name: run_id, in: path, required: true, schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {name: file_id, in: path, required: true, schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The bytes.
          headers:
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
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
    put:
      operationId: federationRunsPutFile
      summary: Send a piece of a file that a forwarded run has announced
      description: >-
        After a forward was answered with `details.reason: files_missing`, its origin sends the files in pieces of 256 KiB, in order,
        and forwards the run again. Only a file's last piece is shorter. A piece that is there already changes nothing.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: runs:create
      x-agentos-door: federation
      parameters:
        - {name: run_id, in: path, required: true, schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {name: file_id, in: path, required: true, description: The sender's id of the file., schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {name: offset, in: query, required: true, description: The bytes of the file before this piece., schema: {type: integer, format: int64, minimum: 0}}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: How many bytes of the file are there.
          headers:
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PieceAnswer"}
              examples:
                one: {externalValue: examples/federation-runs-put-file.response.json}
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

  /v1/federation/runs:notify:
    post:
      operationId: federationRunsNotify
      summary: Tell an origin that runs which have waited go on
      description: >-
        A peer names runs that it executes for this cluster, with the last event of each. This cluster then reads their events. Runs that the peer doesn't execute are passed over.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NotifyRequest"}
            examples:
              one: {externalValue: examples/federation-runs-notify.request.json}
      responses:
        "200":
          description: How many of the runs the peer executes.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/NotifyAnswer"}
              examples:
                one: {externalValue: examples/federation-runs-notify.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/runs:delete:
    post:
      operationId: federationRunsDelete
      summary: Ask an executor to delete a user's data, or some runs
      description: >-
        It needs a peering, but no grant, and reaches only what the caller's tenant has sent. The caller repeats it with the
        same body until the status is not `waiting`.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeerDeletionRequest"}
            examples:
              one: {externalValue: examples/federation-runs-delete.request.json}
      responses:
        "200":
          description: The outcome at the executor and its suppliers.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeerDeletionAnswer"}
              examples:
                one: {externalValue: examples/federation-runs-delete.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/ledger:sync:
    post:
      operationId: federationLedgerSync
      summary: Fetch the pages of a ledger, and countersign earlier ones
      description: >-
        The origin of runs calls their executor. It needs a peering, but no grant, and reaches only the ledgers of that peering.
        Repeating a call changes nothing.
      tags: [runs]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LedgerSyncRequest"}
            examples:
              one: {externalValue: examples/federation-ledger-sync.request.json}
      responses:
        "200":
          description: The pages after the origin's last one.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LedgerSyncAnswer"}
              examples:
                one: {externalValue: examples/federation-ledger-sync.response.json}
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

  /v1/federation/events:ingest:
    post:
      operationId: eventsIngest
      summary: Take events of runs that a peer executes for this cluster
      description: >-
        Each event is judged by itself, and the answer is 200 also when some or all are refused. Only the peer that executes a run may
        push its events: from anybody else every event is `not_owner`. One event that can't be read refuses the whole with 400.
      tags: [events]
      security: [{bearer: []}, {apiKey: []}, {peer: []}]
      x-agentos-scope: events:ingest
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/IngestRequest"}
            examples:
              one: {externalValue: examples/events-ingest.request.json}
      responses:
        "200":
          description: What became of the events.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IngestAnswer"}
              examples:
                one: {externalValue: examples/events-ingest.response.json}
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
        "508": {$ref: "../common.yaml#/components/responses/LoopDetected"}

  /v1/federation/peerings:
    get:
      operationId: peeringsList
      summary: List the relations to other organisations
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peerings, by id; revoked ones too.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringsAnswer"}
              examples:
                one: {externalValue: examples/peerings-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

    post:
      operationId: peeringsCreate
      summary: Invite another organisation, or accept its invitation
      description: >-
        Without `token` it makes an invitation, whose text is shown this once. With one it accepts the invitation: the inviter's federation listener is
        asked, believed by the fingerprint in the token alone, and the peering is active. The body may be left out.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringCreateRequest"}
            examples:
              one: {externalValue: examples/peerings-create.request.json}
      responses:
        "200":
          description: "A replay: the peering, without the token."
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringCreatedAnswer"}
              examples:
                one: {externalValue: examples/peerings-create.response.json}
        "201":
          description: The invitation, or the peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringCreatedAnswer"}
              examples:
                one: {externalValue: examples/peerings-create.response.json}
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

  /v1/federation/peerings/{peering_id}:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    get:
      operationId: peeringsGet
      summary: Show a peering
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peerings-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

    delete:
      operationId: peeringsRevoke
      summary: Revoke a peering for good
      description: >-
        Connections of the other side are closed, and an open invitation is withdrawn. The record stays.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      responses:
        "204":
          description: It is revoked.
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

  /v1/federation/peerings/{peering_id}:suspend:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    post:
      operationId: peeringsSuspend
      summary: Let nothing pass either way until it is resumed
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peerings-suspend.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/peerings/{peering_id}:resume:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    post:
      operationId: peeringsResume
      summary: Let a suspended peering pass again
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peerings-resume.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/peerings/{peering_id}:check:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    post:
      operationId: peeringsCheck
      summary: Test a peering step by step
      description: >-
        Tests the path from every member and the way back, the agreement, and how the peer handles a run. It takes at most 30 s.
        The status is 200 also if steps fail.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CheckRequest"}
            examples:
              one: {externalValue: examples/peerings-check.request.json}
      responses:
        "200":
          description: The result of each step.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CheckAnswer"}
              examples:
                one: {externalValue: examples/peerings-check.response.json}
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

  /v1/federation/peerings:probe:
    post:
      operationId: peeringsProbe
      summary: Test the way back to the calling peer
      description: >-
        Every member of this cluster connects to the addresses that it has for the caller. A node serves ten calls a minute for each peering.
      tags: [peerings]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: Whether each member reaches the caller at each address.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ProbeAnswer"}
              examples:
                one: {externalValue: examples/peerings-probe.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/peerings/{peering_id}/exports:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    put:
      operationId: peeringsExports
      summary: Replace what the other organisation may do here
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExportsRequest"}
            examples:
              one: {externalValue: examples/peerings-exports.request.json}
      responses:
        "200":
          description: What it may do now, and the peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExportsAnswer"}
              examples:
                one: {externalValue: examples/peerings-exports.response.json}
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

  /v1/federation/peerings/{peering_id}/addresses:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    put:
      operationId: peeringsAddresses
      summary: Replace the addresses at which the other organisation is reached
      description: >-
        Those of its federation listeners, or one of a load balancer in front of them. Nothing is sent there before who answers has shown
        a certificate of that organisation. Once it answers at an address that it names itself, its own list takes the place of this one,
        unless this one contains the URL of an ingress.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AddressesRequest"}
            examples:
              one: {externalValue: examples/peerings-addresses.request.json}
      responses:
        "200":
          description: The addresses, and the peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AddressesAnswer"}
              examples:
                one: {externalValue: examples/peerings-addresses.response.json}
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

  /v1/federation/peerings/{peering_id}:reattach:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    post:
      operationId: peeringsReattach
      summary: Confirm the other organisation's cluster after its restore
      description: >-
        Grants, offers and routes stay. Open runs between the two organisations fail with the reason `peer_restored`, the former cluster is
        refused, and new ledgers begin. With the present `cluster_id`, only stopped ledgers are replaced. 409 if the peering isn't active or
        suspended; 409 `unsupported_capability` if the other side's cluster lacked the feature `reattach`.
        409 `conflict` with the reason `cluster_not_seen` if the other side hasn't shown that id; `details.seen` has those that it has shown.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - {$ref: "../common.yaml#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringReattachRequest"}
            examples:
              one: {externalValue: examples/peerings-reattach.request.json}
      responses:
        "200":
          description: The peering, with the new cluster.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            Idempotent-Replayed: {$ref: "../common.yaml#/components/headers/Replayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peerings-reattach.response.json}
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

  /v1/federation/peerings/{peering_id}/ca:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    put:
      operationId: peeringsCa
      summary: Replace the CA by which the other organisation's nodes are verified
      description: >-
        An organisation that replaces its CA tells its peers itself, also those that were away. This is for an operator who doesn't wait for that after a
        leaked key, or whose peer was restored from a backup with another CA. Grants, runs and agreements stay. 409 if the peering isn't active or suspended.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringCARequest"}
            examples:
              one: {externalValue: examples/peerings-ca.request.json}
      responses:
        "200":
          description: The peering, with the new fingerprint.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peerings-ca.response.json}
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

  /v1/federation/peerings/{peering_id}:introduce:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    post:
      operationId: peeringsIntroduce
      summary: Give or withdraw the consent to introductions
      description: >-
        409 unless the peering is active or suspended.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/IntroduceRequest"}
            examples:
              one: {externalValue: examples/peerings-introduce.request.json}
      responses:
        "200":
          description: The peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/IntroduceAnswer"}
              examples:
                one: {externalValue: examples/peerings-introduce.response.json}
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

  /v1/federation/peering-requests:
    post:
      operationId: peeringRequestsCreate
      summary: Ask an introduced organisation for a peering
      description: >-
        The introducer delivers an invitation that only the card's owner can redeem. Repeating the call replaces the invitation. 404 if there is no
        such card, 403 if it has another fingerprint than the expected one, 409 if cards conflict or the request is refused on its way.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringRequestCreate"}
            examples:
              one: {externalValue: examples/peering-requests-create.request.json}
      responses:
        "201":
          description: The request is delivered; the peering is invited.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peering-requests-create.response.json}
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

  /v1/federation/peering-requests/{organization}:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
    delete:
      operationId: peeringRequestsDecline
      summary: Decline an organisation's request for a peering
      description: >-
        Its sender isn't notified, and can't repeat the request until it has expired.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {name: via, in: query, description: Only the request that this introducer has delivered., schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "204":
          description: It is declined.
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

  /v1/federation/peering-requests/{organization}:accept:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
    post:
      operationId: peeringRequestsAccept
      summary: Accept an organisation's request for a peering
      description: >-
        If the sender can't be reached, it is invited in turn, through the introducer. 403 if no request has the fingerprint.
      tags: [peerings]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringRequestAccept"}
            examples:
              one: {externalValue: examples/peering-requests-accept.request.json}
      responses:
        "201":
          description: The active peering.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringAnswer"}
              examples:
                one: {externalValue: examples/peering-requests-accept.response.json}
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

  /v1/peer/cards:
    get:
      operationId: peerCards
      summary: Fetch the cards for the calling organisation
      description: >-
        The answer is empty without the consent of the operator.
      tags: [peerings]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The signed cards.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CardsAnswer"}
              examples:
                one: {externalValue: examples/peer-cards.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/peer/introductions:
    post:
      operationId: peerIntroduce
      summary: Deliver or relay a request for a peering, or its answer
      description: >-
        The body is a signed message of at most 16 KiB. One for another organisation is relayed if the caller is its author.
      tags: [peerings]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SignedText"}
            examples:
              one: {externalValue: examples/peer-introduce.request.json}
      responses:
        "204":
          description: The recipient has taken it.
          headers:
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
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

  /v1/federation/offers:
    post:
      operationId: offersAdd
      summary: Offer an agent, a tool or a model to a partner
      description: >-
        Changes the offer for the same agent and partner, if there is one. Creates or extends the partner's grant, and leaves other grants alone.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IfMatch"}
        - {$ref: "../common.yaml#/components/parameters/IfNoneMatch"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/OfferAddRequest"}
            examples:
              one: {externalValue: examples/offers-add.request.json}
      responses:
        "200":
          description: The offer, changed.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OfferAnswer"}
              examples:
                one: {externalValue: examples/offers-add.response.json}
        "201":
          description: The offer, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OfferAnswer"}
              examples:
                one: {externalValue: examples/offers-add.response.json}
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

    get:
      operationId: offersList
      summary: List this organisation's offers
      description: >-
        Those of the tenant; for a platform administrator who names no other tenant, those of all tenants.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {name: health, in: query, description: "Also judge each offer, and set `unavailable`.", schema: {type: boolean, default: false}}
        - name: buyer
          in: query
          description: Only offers to this organisation, to `prg_local/TENANT`, or with `prg_local` to any tenant of this cluster.
          schema: {type: string}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The offers.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OffersAnswer"}
              examples:
                one: {externalValue: examples/offers-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/offers/{offer_id}:
    parameters:
      - {$ref: "#/components/parameters/OfferId"}
    get:
      operationId: offersGet
      summary: Show one of this organisation's offers
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The offer.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OfferAnswer"}
              examples:
                one: {externalValue: examples/offers-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

    delete:
      operationId: offersRemove
      summary: Withdraw an offer
      description: >-
        Takes the agent out of the partner's grant. Refused while a grant for all agents would give a priced or withheld agent away.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/IfMatch"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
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

  /v1/federation/grants:
    get:
      operationId: grantsList
      summary: List the tenant's grants to other organisations, with their offers
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The grants, by id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GrantsAnswer"}
              examples:
                one: {externalValue: examples/grants-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/grants/{organization}/{partner_tenant_id}:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
      - {$ref: "#/components/parameters/PartnerTenantId"}
    get:
      operationId: grantsGet
      summary: Show a grant with its offers
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The grant.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GrantAnswer"}
              examples:
                one: {externalValue: examples/grants-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

    put:
      operationId: grantsPut
      summary: Create or replace a grant and its offers at once
      description: >-
        The put keeps the quotas and the class limit that it omits.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: grants:write
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/PruneOffers"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/GrantPut"}
            examples:
              one: {externalValue: examples/grants-put.request.json}
      responses:
        "200":
          description: The grant, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GrantAnswer"}
              examples:
                one: {externalValue: examples/grants-put.response.json}
        "201":
          description: The grant, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GrantAnswer"}
              examples:
                one: {externalValue: examples/grants-put.response.json}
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

    delete:
      operationId: grantsDelete
      summary: Delete a grant and its offers
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: grants:write
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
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

  /v1/federation/grants/{organization}/{partner_tenant_id}:plan:
    parameters:
      - {$ref: "#/components/parameters/Organization"}
      - {$ref: "#/components/parameters/PartnerTenantId"}
    post:
      operationId: grantsPlan
      tags: [offers]
      summary: Show what a put of a grant would change
      description: Validates like the put, and stores nothing. The plan of a new grant needs the scope `grants:write`.
      security:
        - bearer: []
        - apiKey: []
      x-agentos-scope: tenants:admin
      parameters:
        - $ref: "../common.yaml#/components/parameters/TenantHeader"
        - $ref: "../common.yaml#/components/parameters/CorrelationHeader"
        - $ref: "../common.yaml#/components/parameters/Traceparent"
        - $ref: "#/components/parameters/PruneOffers"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/GrantPut"}
            examples:
              one: {externalValue: examples/grants-plan.request.json}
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
                one: {externalValue: examples/grants-plan.response.json}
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

  /v1/federation/catalog:
    get:
      operationId: catalogList
      summary: List what partners offer to the tenant
      description: >-
        Asks the partners. The entries of one that doesn't answer are as it last reported them.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: agents:read
      parameters:
        - {name: agent_id, in: query, description: Only the offers of this agent., schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The entries, by organisation and agent, without schemas.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CatalogAnswer"}
              examples:
                one: {externalValue: examples/catalog-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/catalog/{organization}/{agent_id}:
    parameters:
      - {$ref: "#/components/parameters/Seller"}
      - {$ref: "#/components/parameters/OfferedAgentId"}
    get:
      operationId: catalogGet
      summary: Show a partner's offer with its schemas
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: agents:read
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The entry.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CatalogEntryAnswer"}
              examples:
                one: {externalValue: examples/catalog-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/catalog/{organization}/{agent_id}:use:
    parameters:
      - {$ref: "#/components/parameters/Seller"}
      - {$ref: "#/components/parameters/OfferedAgentId"}
    post:
      operationId: catalogUse
      summary: Accept a partner's offer
      description: >-
        Writes a route with the accepted terms and the pinned details, and a tool if asked. Fails if the seller doesn't answer.
      tags: [offers]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/OfferUseRequest"}
            examples:
              one: {externalValue: examples/catalog-use.request.json}
      responses:
        "200":
          description: What was written.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OfferUseAnswer"}
              examples:
                one: {externalValue: examples/catalog-use.response.json}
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

  /v1/peer/offers:
    get:
      operationId: peerOffers
      summary: List the offers to one of the calling organisation's tenants
      description: >-
        Only the response for one `agent_id` has the schemas.
      tags: [offers]
      security: [{peer: []}]
      x-agentos-scope: peers:read
      x-agentos-door: federation
      parameters:
        - {name: tenant_id, in: query, required: true, description: "The caller's tenant.", schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {name: agent_id, in: query, description: Only this agent., schema: {$ref: "../common.yaml#/components/schemas/Name"}}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The offers, by agent.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PublishedOffersAnswer"}
              examples:
                one: {externalValue: examples/peer-offers.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/routes:
    get:
      operationId: routesList
      summary: List the tenant's routes
      tags: [routes]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The routes, by id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RoutesAnswer"}
              examples:
                one: {externalValue: examples/routes-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/routes/{route_id}:
    parameters:
      - {$ref: "#/components/parameters/RouteId"}
    get:
      operationId: routesGet
      summary: Show a route
      tags: [routes]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The route.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RouteAnswer"}
              examples:
                one: {externalValue: examples/routes-get.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

    put:
      operationId: routesPut
      summary: Make a route, or replace it
      description: >-
        Runs that were placed before stay where they are.
      tags: [routes]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
        - $ref: "../common.yaml#/components/parameters/IfMatch"
        - $ref: "../common.yaml#/components/parameters/IfNoneMatch"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RoutePutRequest"}
            examples:
              one: {externalValue: examples/routes-put.request.json}
      responses:
        "200":
          description: The route, replaced.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RouteAnswer"}
              examples:
                one: {externalValue: examples/routes-put.response.json}
        "201":
          description: The route, new.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            ETag: {$ref: "../common.yaml#/components/headers/Edition"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RouteAnswer"}
              examples:
                one: {externalValue: examples/routes-put.response.json}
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

    delete:
      operationId: routesDelete
      summary: Remove a route
      tags: [routes]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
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

  /v1/federation/routes/{route_id}:plan:
    parameters:
      - $ref: "#/components/parameters/RouteId"
    post:
      operationId: routesPlan
      tags: [routes]
      summary: Show what a put of a route would change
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
            schema: {$ref: "#/components/schemas/RoutePutRequest"}
            examples:
              one: {externalValue: examples/routes-plan.request.json}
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
                one: {externalValue: examples/routes-plan.response.json}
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

  /v1/federation/routes:explain:
    post:
      operationId: routesExplain
      summary: Say where a run would go, and why nowhere else
      description: >-
        It makes no run.
      tags: [routes]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExplainRequest"}
            examples:
              one: {externalValue: examples/routes-explain.request.json}
      responses:
        "200":
          description: The decision, and every place that was looked at, the chosen one first.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExplainAnswer"}
              examples:
                one: {externalValue: examples/routes-explain.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/federation/peerings/{peering_id}/statements:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    get:
      operationId: statementsList
      summary: List a month's statements with a partner
      description: >-
        One for each ledger that has runs in the month. An organisation's name stands for all peerings with it, also for revoked ones.
        A buying tenant's id stands for its local peerings, and `prg_local` for all. With the scope `offers:use`, a tenant reads its own under `prg_local`.
      tags: [receipts]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - name: month
          in: query
          description: The current month when left out.
          schema: {$ref: "#/components/schemas/StatementMonth"}
        - name: format
          in: query
          description: "`csv` gives the rows alone, in the columns of FOCUS 1.2."
          schema: {type: string, enum: [json, csv], default: json}
        - name: manifest
          in: query
          description: Adds the manifest for an export.
          schema: {type: boolean, default: false}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The statements, by ledger id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StatementsAnswer"}
              examples:
                one: {externalValue: examples/statements-list.response.json}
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

  /v1/federation/statements:
    get:
      operationId: statementsListAll
      summary: List a month's statements with all partners
      description: One for each ledger that has runs in the month, also of revoked peerings.
      tags: [receipts]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - name: month
          in: query
          description: The current month when left out.
          schema: {$ref: "#/components/schemas/StatementMonth"}
        - name: format
          in: query
          description: "`csv` gives the rows alone, in the columns of FOCUS 1.2."
          schema: {type: string, enum: [json, csv], default: json}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The statements, by ledger id.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StatementsAnswer"}
              examples:
                one: {externalValue: examples/statements-list-all.response.json}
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

  /v1/federation/peerings/{peering_id}/adjustments:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    put:
      operationId: adjustmentsPropose
      summary: Propose the amount that ends a line's dispute
      description: >-
        It replaces this side's earlier proposal for the line. Once the partner has proposed the same, both sign an adjustment line.
        With a buyer in this cluster, it needs no second proposal, and can also lower an agreed line.
        409 `conflict` for any other line that isn't disputed, if the line has been adjusted, if the ledger isn't open, or if it has 100 proposals;
        409 `unsupported_capability` without the feature `settlement`.
      tags: [receipts]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AdjustmentRequest"}
            examples:
              one: {externalValue: examples/adjustments-propose.request.json}
      responses:
        "200":
          description: The proposal.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AdjustmentAnswer"}
              examples:
                one: {externalValue: examples/adjustments-propose.response.json}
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

  /v1/federation/peerings/{peering_id}/pages:
    parameters:
      - {$ref: "#/components/parameters/PeeringId"}
    get:
      operationId: pagesList
      summary: List the signed pages of a ledger
      description: >-
        A response has fewer pages than `limit` if they are large, and none after the last.
      tags: [receipts]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: platform:admin
      parameters:
        - name: ledger_id
          in: query
          required: true
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: after
          in: query
          description: The number of the page before the first that is wanted.
          schema: {type: integer, format: int64, minimum: 0, maximum: 9007199254740991, default: 0}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: Consecutive pages, and the certificates of their signers.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PagesAnswer"}
              examples:
                one: {externalValue: examples/pages-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/receipts:
    get:
      operationId: receiptsList
      summary: List the receipts of the tenant's forwarded runs
      description: Those that it sent and those that it executed, also after the runs have been deleted. A page may be short although more follow.
      tags: [receipts]
      security: [{bearer: []}, {apiKey: []}]
      x-agentos-scope: tenants:admin
      parameters:
        - name: tenant_id
          in: query
          description: The own tenant when left out. Only a platform administrator may name another.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: organization
          in: query
          description: Only runs with this partner.
          schema: {type: string}
        - name: agent_id
          in: query
          description: Only runs of this agent.
          schema: {$ref: "../common.yaml#/components/schemas/Name"}
        - name: month
          in: query
          description: Only runs that completed in this month.
          schema: {$ref: "#/components/schemas/StatementMonth"}
        - name: state
          in: query
          description: Only lines in this state.
          schema: {type: string, enum: [agreed, disputed, void, missing, unsettled]}
        - name: role
          in: query
          description: Only runs that this cluster has sent, or executed.
          schema: {type: string, enum: [origin, executor]}
        - {$ref: "../common.yaml#/components/parameters/TenantHeader"}
        - {$ref: "../common.yaml#/components/parameters/Consistency"}
        - {$ref: "../common.yaml#/components/parameters/IndexHeader"}
        - {$ref: "../common.yaml#/components/parameters/Limit"}
        - {$ref: "../common.yaml#/components/parameters/Cursor"}
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: The receipts, newest first.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-Tenant-Id: {$ref: "../common.yaml#/components/headers/TenantId"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ReceiptsAnswer"}
              examples:
                one: {externalValue: examples/receipts-list.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "404": {$ref: "../common.yaml#/components/responses/NotFound"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}
        "504": {$ref: "../common.yaml#/components/responses/Timeout"}

  /v1/federation/health:
    get:
      operationId: federationHealth
      summary: Say that federation is served
      description: >-
        At both listeners.
      tags: [health]
      security: []
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      responses:
        "200":
          description: It is served.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Stale: {$ref: "../common.yaml#/components/headers/Stale"}
            X-AgentOS-Instance: {description: "At the federation listener, for a caller with a certificate: the id of the node's process.", schema: {type: string}}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Health"}
              examples:
                one: {externalValue: examples/federation-health.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}

  /v1/federation/peerings:join:
    post:
      operationId: peeringsJoin
      summary: Accept an invitation at the inviter's federation listener
      description: >-
        A node calls it for its cluster, with no client certificate; it authenticates the listener by the fingerprint in the invitation. `proof`
        is made with the invitation, over all that the accepter says of itself. The body has at most 64 KiB, a source may try a few
        times a second, and every try is in the inviter's audit. A refusal by 403 does not tell the reason.
      tags: [joining]
      security: []
      x-agentos-door: federation
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PeeringJoinRequest"}
            examples:
              one: {externalValue: examples/peerings-join.request.json}
      responses:
        "200":
          description: The peering, as the inviter tells it.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PeeringJoinAnswer"}
              examples:
                one: {externalValue: examples/peerings-join.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/cluster:join:
    post:
      operationId: clusterJoin
      summary: Become a member of a cluster
      description: >-
        On the cluster listener, under the TLS protocol name `agentos-join/1`, with no client certificate; the joiner authenticates the listener by the
        fingerprint in the token, or by the proof in the answer if it joins with a join secret. The body has at most 64 KiB, a source may
        try a few times a second, and every try is in the audit. A node without a cluster answers 503 with the detail `waiting`.
      tags: [joining]
      security: []
      x-agentos-door: cluster
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterJoinRequest"}
            examples:
              one: {externalValue: examples/cluster-join.request.json}
      responses:
        "200":
          description: All that a new member needs.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterJoinAnswer"}
              examples:
                one: {externalValue: examples/cluster-join.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/cluster:init:
    post:
      operationId: clusterInit
      summary: Let a waiting node create the cluster
      description: >-
        On the same listener as `/v1/cluster:join`. A node that waits for a cluster creates one if all addresses that it knows, and those of the
        request, have proved to wait too: 409 if one may belong to a cluster, 503 if one can't be asked. The node that created it repeats its
        answer for an hour, until a call with `received`; then it answers 409 as every other member does.
      tags: [joining]
      security: []
      x-agentos-door: cluster
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterInitRequest"}
            examples:
              one: {externalValue: examples/cluster-init.request.json}
      responses:
        "200":
          description: The cluster is created.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterInitAnswer"}
              examples:
                one: {externalValue: examples/cluster-init.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

  /v1/cluster:setup:
    post:
      operationId: clusterSetup
      summary: Fetch the files of a new node
      description: >-
        On the same listener as `/v1/cluster:join`, at the member that has issued the set-up token. The member first calls the token's host
        back: 503 if it can't connect, and 403 if another machine answers. An unknown token is 401, and one that has ended is 403.
      tags: [joining]
      security: []
      x-agentos-door: cluster
      parameters:
        - {$ref: "../common.yaml#/components/parameters/CorrelationHeader"}
        - {$ref: "../common.yaml#/components/parameters/Traceparent"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterSetupRequest"}
            examples:
              one: {externalValue: examples/cluster-setup.request.json}
      responses:
        "200":
          description: The files, or the acknowledgement of `received`.
          headers:
            X-Request-Id: {$ref: "../common.yaml#/components/headers/RequestId"}
            X-Correlation-Id: {$ref: "../common.yaml#/components/headers/CorrelationId"}
            X-AgentOS-Index: {$ref: "../common.yaml#/components/headers/Index"}
            X-AgentOS-Ignored-Fields: {$ref: "../common.yaml#/components/headers/IgnoredFields"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterSetupAnswer"}
              examples:
                one: {externalValue: examples/cluster-setup.response.json}
        "400": {$ref: "../common.yaml#/components/responses/BadRequest"}
        "401": {$ref: "../common.yaml#/components/responses/Unauthorized"}
        "403": {$ref: "../common.yaml#/components/responses/Forbidden"}
        "409": {$ref: "../common.yaml#/components/responses/Conflict"}
        "413": {$ref: "../common.yaml#/components/responses/PayloadTooLarge"}
        "415": {$ref: "../common.yaml#/components/responses/UnsupportedMediaType"}
        "429": {$ref: "../common.yaml#/components/responses/TooManyRequests"}
        "500": {$ref: "../common.yaml#/components/responses/InternalError"}
        "503": {$ref: "../common.yaml#/components/responses/Unavailable"}

components:
  securitySchemes:
    bearer: {$ref: "../common.yaml#/components/securitySchemes/bearer"}
    apiKey: {$ref: "../common.yaml#/components/securitySchemes/apiKey"}
    peer: {$ref: "../common.yaml#/components/securitySchemes/peer"}

  parameters:
    StackId:
      name: stack_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    Organization:
      name: organization
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    PartnerTenantId:
      name: partner_tenant_id
      in: path
      required: true
      description: The buying tenant, at the other organisation.
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    PruneOffers:
      name: prune
      in: query
      description: Withdraw the stored offers that the grant lacks. Without it, a missing offer is 409.
      schema: {type: boolean, default: false}
    PeeringId:
      name: peering_id
      in: path
      description: The peering's id, or the other organisation's name.
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    OfferId:
      name: offer_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    Seller:
      name: organization
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    OfferedAgentId:
      name: agent_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    RouteId:
      name: route_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    RunId:
      name: run_id
      in: path
      required: true
      schema: {$ref: "../common.yaml#/components/schemas/Name"}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: The `ETag` of an answer that the caller has; when it still holds, the answer is 304.
      schema: {type: string}
    FromCluster:
      name: X-AgentOS-From-Cluster
      in: header
      description: >-
        In any call at the federation listener, with `X-AgentOS-To-Cluster`: the id of the caller's cluster. Another one than the peering's is
        refused with 401 and `details.reason: other_cluster`.
      schema: {type: string}
    ToCluster:
      name: X-AgentOS-To-Cluster
      in: header
      description: The id of the cluster that the caller is paired with. Another one than the node's is refused in the same way.
      schema: {type: string}
    Instance:
      name: X-AgentOS-Instance
      in: header
      description: >-
        In any call at the federation listener: the id of the caller's process. While another process answers for the same node, the call
        is refused with 503 and `details.reason: duplicate_identity`.
      schema: {type: string}
    FederationAddresses:
      name: X-AgentOS-Federation-Addresses
      in: header
      description: >-
        At the federation listener: HOST:PORT of the federation listeners of the caller's own cluster, separated by commas, at most 16. The
        node then tries them, so that a cluster that has moved is found again.
      schema: {type: string}
    Idle:
      name: X-AgentOS-Idle
      in: header
      description: >-
        At the federation listener: `true` if the peering is idle at the caller, which asks to be polled once a minute; `false` asks for
        the normal interval. Other values are ignored.
      schema: {type: string}
    AfterSequence:
      name: after_sequence
      in: query
      description: The sequence of the last event that the reader has. Beyond the last one of a live run, it waits.
      schema: {type: integer, format: int64, minimum: 0, default: 0}
    FromSequence:
      name: from_sequence
      in: query
      description: Another name of `after_sequence`; the larger of the two counts.
      schema: {type: integer, format: int64, minimum: 0}
    AfterEventId:
      name: after_event_id
      in: query
      description: "At the federation listener: the id of that last event. When it is another one here, the answer is 409 with `details.reason` `diverged`."
      schema: {type: string}
    LastEventId:
      name: Last-Event-ID
      in: header
      description: As `after_sequence`, as browsers send it; the larger of them counts.
      schema: {type: integer, format: int64, minimum: 0}

  schemas:
    EventFrame:
      description: "What a `data:` line of a stream holds."
      oneOf:
        - $ref: "../stack-a/openapi.yaml#/components/schemas/EventEnvelope"
        - $ref: "../stack-a/openapi.yaml#/components/schemas/GapEnvelope"

    Health:
      type: object
      required: [status, service, version, correlation_id]
      properties:
        status: {type: string, enum: [ok]}
        service: {type: string, enum: [federation]}
        version: {type: string}
        correlation_id: {type: string}

    # Who a node is, and what it can do.
    Endpoints:
      type: object
      required: [stack_a_base_url, stack_b_base_url, federation_base_url]
      properties:
        stack_a_base_url: {type: string}
        stack_b_base_url: {type: string}
        federation_base_url: {type: string}
    Build:
      type: object
      description: The node's binary. What it doesn't say of itself is empty.
      required: [version, git_sha, timestamp]
      properties:
        version: {type: string}
        git_sha: {type: string}
        timestamp: {type: string, description: "The commit's time, RFC 3339 in UTC."}
    PeerInfo:
      type: object
      required: [stack_id, environment, region, api_versions, endpoints, build, organization, trust_domain, cluster_id, store_epoch]
      properties:
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        environment: {type: string, description: "The node's mode: demo, dev or prod."}
        region: {type: string}
        api_versions: {type: array, items: {type: string}}
        endpoints: {$ref: "#/components/schemas/Endpoints"}
        build: {$ref: "#/components/schemas/Build"}
        organization: {type: string}
        trust_domain: {type: string}
        cluster_id: {type: string}
        store_epoch: {type: string, description: "Another one after the store was restored from a backup."}
    PeerInfoAnswer:
      type: object
      required: [peer, correlation_id]
      properties:
        peer: {$ref: "#/components/schemas/PeerInfo"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    Supports:
      type: object
      description: >-
        What the node can do, by name; a name that is missing is false. The section "Features" of the Schemas Appendix defines all names,
        and says which are required. `events.stream` is the same as `events_stream`.
      additionalProperties: {type: boolean}
    Limits:
      type: object
      description: "Upper bounds, by name: max_concurrent_runs, max_event_streams, max_request_bytes. One that is missing sets none."
      additionalProperties: {type: integer, format: int64}
    ModelsOffered:
      type: object
      required: [tiers, backends, max_context_tokens]
      properties:
        tiers: {type: array, items: {type: string}}
        backends: {type: array, items: {type: string}}
        max_context_tokens: {type: integer, format: int64, minimum: 0}
    AgentOffered:
      type: object
      required: [agent_id, version]
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        version: {type: string}
    MissingAgent:
      type: object
      description: The grant for this tenant of the caller names the agent, but its runs would all be refused.
      required: [tenant_id, agent_id]
      properties:
        tenant_id: {type: string}
        agent_id: {type: string}
        defined: {type: boolean, description: "The agent exists, but is turned off, or needs a supplier."}
        needs_subcontracts: {type: boolean, description: "The offer declares subcontracts, and only runs whose accepted terms lack them are refused."}
    UnacceptedOffer:
      type: object
      description: A route of this tenant uses the caller's offer of the agent, but has to accept it again.
      required: [tenant_id, agent_id, code]
      properties:
        tenant_id: {type: string}
        agent_id: {type: string}
        code: {type: string, description: "The code of the route's verdict, such as `price_changed`."}
    ExhaustedBudget:
      type: object
      description: The grant for this tenant of the caller has no room for another run until its budget is reset.
      required: [tenant_id, resets_at]
      properties:
        tenant_id: {type: string}
        resets_at: {$ref: "../common.yaml#/components/schemas/Time"}
    ToolOffered:
      type: object
      required: [tool_id]
      properties:
        tool_id: {type: string}
    ContractRange:
      type: object
      description: The span of wire contracts that a side speaks, as MAJOR.MINOR.
      required: [min, max]
      properties:
        min: {type: string, pattern: "^[0-9]+\\.[0-9]+$", example: "1.2"}
        max: {type: string, pattern: "^[0-9]+\\.[0-9]+$", example: "1.2"}
    Capabilities:
      type: object
      required: [supports, limits, models, contract, digest]
      properties:
        supports: {$ref: "#/components/schemas/Supports"}
        limits: {$ref: "#/components/schemas/Limits"}
        models: {$ref: "#/components/schemas/ModelsOffered"}
        agents: {type: array, description: "All agents that the caller may run; absent where that isn't told.", items: {$ref: "#/components/schemas/AgentOffered"}}
        other_agents: {type: array, description: "At the federation listener, in place of `agents` if there is `agents_omitted_for`: the agents for the caller's other tenants.", items: {$ref: "#/components/schemas/AgentOffered"}}
        agents_omitted_for: {type: array, items: {type: string}, description: "The caller's tenants whose agents are too many to be listed."}
        routed_agents: {type: array, items: {type: string}, description: "Further agents whose runs are passed on; `*` stands for those that aren't named."}
        tools: {type: array, items: {$ref: "#/components/schemas/ToolOffered"}}
        exhausted_budgets: {type: array, items: {$ref: "#/components/schemas/ExhaustedBudget"}}
        missing_agents: {type: array, items: {$ref: "#/components/schemas/MissingAgent"}}
        unaccepted_offers: {type: array, items: {$ref: "#/components/schemas/UnacceptedOffer"}}
        contract: {$ref: "#/components/schemas/ContractRange"}
        grants:
          type: array
          description: "At the federation listener: what the calling organisation may do here."
          items: {$ref: "#/components/schemas/Grant"}
        members:
          type: array
          description: "At the federation listener: HOST:PORT of the cluster's federation listeners."
          items: {type: string}
        nodes:
          type: array
          description: "At the federation listener: the stack_ids of all of the cluster's nodes."
          items: {type: string}
        offers: {type: array, description: "At the federation listener: the offers to the calling organisation, without details.", items: {$ref: "#/components/schemas/OfferSummary"}}
        cards: {$ref: "#/components/schemas/CardDigests"}
        cas: {$ref: "#/components/schemas/PeerCAs"}
        digest: {type: string, description: "Of all the rest: the same digest, the same capabilities."}
    PeerCAs:
      type: object
      description: >-
        At the federation listener: the CAs of this organisation. Absent while the cluster couldn't follow a peer that renews its own. Platform
        administrators see it of the nodes that are known.
      required: [bundle, caller_fingerprint]
      properties:
        bundle: {type: string, description: "CA certificates in PEM: the one that signs, then former ones that are still trusted."}
        endorsements: {type: string, description: "Certificates in PEM with which former CAs vouch for their successors, the oldest first."}
        caller_fingerprint: {type: string, description: "SHA-256 of the CA certificate that this cluster takes for that of the caller's organisation."}
    PeerCapabilitiesAnswer:
      type: object
      required: [capabilities, correlation_id]
      properties:
        capabilities: {$ref: "#/components/schemas/Capabilities"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}

    # The nodes that are known here.
    KnownCapabilities:
      type: object
      nullable: true
      description: What the node said that it can do. A tenant sees the grants of its own alone.
      required: [supports, limits, models, contract]
      properties:
        supports: {$ref: "#/components/schemas/Supports"}
        limits: {$ref: "#/components/schemas/Limits"}
        models: {$ref: "#/components/schemas/ModelsOffered"}
        agents: {type: array, items: {$ref: "#/components/schemas/AgentOffered"}}
        agents_omitted_for: {type: array, items: {type: string}, description: "The caller's tenants whose agents are too many to be listed."}
        routed_agents: {type: array, items: {type: string}, description: "Further agents whose runs are passed on; `*` stands for those that aren't named."}
        tools: {type: array, items: {$ref: "#/components/schemas/ToolOffered"}}
        exhausted_budgets: {type: array, items: {$ref: "#/components/schemas/ExhaustedBudget"}}
        missing_agents: {type: array, items: {$ref: "#/components/schemas/MissingAgent"}}
        unaccepted_offers: {type: array, items: {$ref: "#/components/schemas/UnacceptedOffer"}}
        contract: {$ref: "#/components/schemas/ContractRange"}
        grants: {type: array, items: {$ref: "#/components/schemas/Grant"}}
        members: {type: array, items: {type: string}}
        nodes: {type: array, items: {type: string}}
        offers: {type: array, items: {$ref: "#/components/schemas/OfferSummary"}}
        cards: {$ref: "#/components/schemas/CardDigests"}
        cas: {$ref: "#/components/schemas/PeerCAs"}
        digest: {type: string}
    Agreement:
      type: object
      nullable: true
      description: What both sides can do together.
      required: [usable, contract, features, missing]
      properties:
        usable: {type: boolean}
        api_version: {type: string}
        contract: {type: string, description: Empty when there is none in common.}
        features: {type: array, items: {type: string}}
        limits: {$ref: "#/components/schemas/Limits"}
        missing: {type: array, items: {$ref: "#/components/schemas/MissingCapability"}}
    MissingCapability:
      type: object
      required: [name, reason]
      properties:
        name: {type: string}
        reason: {type: string}
    Peer:
      type: object
      required:
        - stack_id
        - environment
        - region
        - api_versions
        - endpoints
        - build
        - organization
        - trust_domain
        - cluster_id
        - store_epoch
        - source
        - state
        - reachable
        - last_exchange_at
        - next_try_at
        - capabilities
        - agreement
        - ready
        - free_slots
      properties:
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        environment: {type: string}
        region: {type: string}
        api_versions: {type: array, items: {type: string}}
        endpoints: {$ref: "#/components/schemas/Endpoints"}
        build: {$ref: "#/components/schemas/Build"}
        organization: {type: string}
        trust_domain: {type: string}
        cluster_id: {type: string}
        store_epoch: {type: string}
        source: {type: string, enum: [member, peering, gossip]}
        state: {type: string, enum: [admitted, seen, suspended, revoked]}
        reachable: {type: boolean}
        last_exchange_at: {type: string, format: date-time, pattern: "Z$", nullable: true}
        next_try_at: {type: string, format: date-time, pattern: "Z$", nullable: true}
        capabilities: {$ref: "#/components/schemas/KnownCapabilities"}
        agreement: {$ref: "#/components/schemas/Agreement"}
        peering_id: {type: string, description: The relation through which it is known; absent for members.}
        address: {type: string, description: "HOST:PORT of its federation listener, or the URL of its ingress; `tunnel.invalid:1` if it only dials out."}
        ready: {type: boolean, description: "It takes new runs, as far as it has said so lately."}
        free_slots: {type: integer, minimum: 0, description: How many runs it said it could begin at once.}
        idle: {type: boolean, description: "Present if the peering is idle: the peer is polled only once a minute."}
        reason: {type: string, description: Why it is not reachable or not usable.}
        verdict: {$ref: "../common.yaml#/components/schemas/TargetVerdict"}
        card: {$ref: "#/components/schemas/SeenCard"}
        namesakes: {type: array, items: {type: string}, description: "The other peers, as `ORG/NODE`, to which the requested name applies."}
    Unreachable:
      type: object
      description: A listener that does not answer.
      required: [organization, peering_id, address, reason, next_try_at]
      properties:
        stack_id: {type: string, description: Absent when nobody has ever answered there.}
        organization: {type: string}
        peering_id: {type: string}
        address: {type: string}
        reason: {type: string}
        next_try_at: {type: string, format: date-time, pattern: "Z$", nullable: true}
    PeersAnswer:
      type: object
      required: [peers, next_cursor, unreachable, tenant_id, correlation_id]
      properties:
        peers: {type: array, items: {$ref: "#/components/schemas/Peer"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        unreachable: {type: array, items: {$ref: "#/components/schemas/Unreachable"}}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    PeerAnswer:
      type: object
      required: [peer, tenant_id, correlation_id]
      properties:
        peer: {$ref: "#/components/schemas/Peer"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    PingAnswer:
      type: object
      required: [ping, tenant_id, correlation_id]
      properties:
        ping:
          type: object
          required: [stack_id, organization, address, took_ms, ready, free_slots]
          properties:
            stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
            organization: {type: string}
            address: {type: string, description: "HOST:PORT that was asked."}
            took_ms: {type: number, minimum: 0}
            ready: {type: boolean}
            free_slots: {type: integer, minimum: 0}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}

    # Runs that go elsewhere.
    TargetSelector:
      type: object
      description: Where the caller wants the run to go. What is left out does not narrow.
      properties:
        stack_id: {type: string, description: "`NODE` or `ORG/NODE`."}
        region: {type: string}
        organization: {type: string}
        required_capabilities:
          type: array
          x-agentos-empty: omitted
          items: {type: string}
          description: "Names of `supports`, in either spelling."
        preferred_model_tier: {type: string, description: "`fast`, `balanced` or `premium`, else 400. Places that offer it go first."}
    Input:
      type: object
      required: [text]
      properties:
        type: {type: string, enum: [text, messages], default: text}
        text: {type: string, maxLength: 262144, description: At most 256 KiB.}
        messages: {type: array, nullable: true, items: {type: object, additionalProperties: true}, description: "Of type `messages`: the list of messages, as in a create."}
        tools: {$ref: "../stack-a/openapi.yaml#/components/schemas/ClientTools"}
        tool_choice: {type: string, description: As in a create.}
        parameters: {$ref: "../stack-a/openapi.yaml#/components/schemas/InputParameters"}
    RunContext:
      type: object
      properties:
        locale: {type: string, maxLength: 256}
        timezone: {type: string, maxLength: 256}
        channel: {type: string, maxLength: 256}
        user_id: {type: string, maxLength: 256}
        session_id: {type: string, maxLength: 256}
        labels: {type: object, x-agentos-empty: omitted, maxProperties: 32, additionalProperties: {type: string, maxLength: 256}}
        metadata: {type: object, x-agentos-empty: omitted, additionalProperties: true, description: At most 16 KiB as JSON.}
    RunRequest:
      type: object
      required: [agent_id, input]
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        input: {$ref: "#/components/schemas/Input"}
        context: {$ref: "#/components/schemas/RunContext"}
        tooling:
          type: object
          properties:
            tool_allowlist:
              type: array
              nullable: true
              maxItems: 128
              items: {$ref: "../stack-a/openapi.yaml#/components/schemas/ToolId"}
              description: Left out it sets no further limit; empty it allows none.
            tool_denymap: {type: array, nullable: true, maxItems: 128, items: {$ref: "../stack-a/openapi.yaml#/components/schemas/ToolId"}}
        run_options:
          type: object
          properties:
            priority: {type: string, enum: [low, normal, high], x-agentos-default: normal}
            timeout_ms: {type: integer, format: int64, minimum: 1, maximum: 86400000, x-agentos-default: 180000}
            max_steps: {type: integer, minimum: 1, maximum: 1000, x-agentos-default: 30}
            stream_events: {type: boolean, x-agentos-default: true}
            max_hops: {type: integer, minimum: 0, maximum: 3, description: "How many further organisations the run may cross; it is the consent to subcontracting."}
            max_cost_usd: {type: number, minimum: 0, maximum: 1000000}
            max_tokens: {type: integer, format: int64, minimum: 0, maximum: 1000000000000}
            dry_run: {type: boolean, enum: [false], description: "`true` is refused: routes:explain says where a run would go."}
        idempotency_key: {type: string, maxLength: 256, description: "When the header is sent too, both must be the same."}
        policy_context: {$ref: "#/components/schemas/TighterPolicy"}
        output_schema: {type: object, nullable: true, additionalProperties: true, description: "The JSON Schema that the answer has to fit, as in a create."}
    TighterPolicy:
      type: object
      description: Tightens that of the credential; what would widen it is 403.
      properties:
        data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        region: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$"}
        purpose: {type: string, maxLength: 256}
        consent_tags: {type: array, nullable: true, maxItems: 32, items: {type: string, minLength: 1, maxLength: 256}}
    Origin:
      type: object
      description: >-
        Between nodes, which must send the members that the Schemas Appendix requires; a principal's is ignored. The identity of the run where it comes from,
        and its journal so far.
      properties:
        cluster_id: {type: string}
        stack_id: {type: string}
        tenant_id: {type: string}
        run_id: {type: string}
        attempt: {type: integer, format: int64, minimum: 0, description: "From 1 on, for each time that the run is sent."}
        remaining_ms: {type: integer, format: int64, description: "Of the run's time, above 0."}
        correlation_id: {type: string}
        final_ack: {type: boolean, default: false, description: "The origin will tell how the run ended there (`:conclude`)."}
        receipt_salt: {type: string, description: "32 random bytes in base64, which salt the hashes of the run's receipt. Without it there is none, and a priced run is refused."}
        settlement: {type: boolean, default: false, description: The run is billed by the rules of the feature `settlement`.}
        buyer_faults: {type: boolean, default: false, description: The run is billed by the rules of the feature `buyer_faults`. A node applies them to every run with `settlement`.}
        accepted_schema:
          type: object
          description: With the feature `accepted_schema`, the agent's output schema that the origin has accepted. It is empty if the agent had none.
          properties:
            output_schema: {type: object, nullable: true, additionalProperties: true}
        refined_fees: {type: boolean, default: false, description: The run is billed by the rules of the feature `refined_fees`. A node applies them to every run with `settlement`.}
        default_deadline: {type: boolean, default: false, description: "With the feature `time_limits`: the buyer hasn't chosen the deadline, so it doesn't count as the buyer's limit."}
        max_timeout_ms: {type: integer, format: int64, minimum: 0, description: "With `default_deadline`: the longest timeout that the origin adopts from `run.extended`. If it is absent or 0, the origin adopts none."}
        run_waiting: {type: boolean, default: false, description: The run may wait for calls at its executor.}
        files:
          type: array
          x-agentos-empty: omitted
          maxItems: 20
          description: Each file that the input names, once.
          items: {$ref: "#/components/schemas/FileDescription"}
        multi_hop_waiting: {type: boolean, default: false, description: The run may also wait beyond its receiver.}
        first_origin: {type: string, description: An opaque name for the tenant at which the chain of a brokered run began.}
        separate_memory: {type: boolean, default: false, description: "The brokered run may use memory that is separate for its first origin, and search named namespaces, without memory scopes in the token."}
        conversation: {type: object, nullable: true, additionalProperties: true, description: "Set if the run is a turn of a conversation. Its `earlier_run_ids` are up to 8 previous turns that the receiver has had, the latest first."}
        resume_of: {type: string, description: The ended run at the receiver that this one continues.}
        capacity_wait_ms: {type: integer, format: int64, minimum: 0, default: 0, description: "How long the run has waited so far because its targets had no room. After a long wait, the receiver may not start the run, and its timeout earns no fee."}
        backlog_exempt: {type: boolean, default: false, description: "The run is a child run, a resume, or the run of a schedule or a trigger. The receiver doesn't refuse it for overload."}
        check_approvals: {type: boolean, nullable: true, description: "`true`: `tooling` was written for this run, which is refused if an entry can have no effect."}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        journal:
          type: array
          x-agentos-empty: omitted
          description: "The run's events so far, from the first."
          items: {type: object, additionalProperties: true, description: An event envelope of Stack A.}
    FileDescription:
      type: object
      required: [file_id, name, media_type, bytes, sha256]
      properties:
        file_id: {$ref: "../common.yaml#/components/schemas/Name"}
        name: {type: string, minLength: 1, maxLength: 255}
        media_type: {type: string, maxLength: 100}
        bytes: {type: integer, format: int64, minimum: 1, maximum: 16777216}
        sha256: {type: string, pattern: "^[0-9a-f]{64}$"}
    PieceAnswer:
      type: object
      required: [received]
      properties:
        received: {type: integer, format: int64, description: Bytes of the file that are there.}
        tenant_id: {type: string}
        correlation_id: {type: string}
    ForwardRequest:
      type: object
      required: [forward]
      properties:
        forward:
          type: object
          required: [run_request]
          properties:
            target_selector: {$ref: "#/components/schemas/TargetSelector"}
            auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
            run_request: {$ref: "#/components/schemas/RunRequest"}
            traceparent: {type: string}
            origin: {$ref: "#/components/schemas/Origin"}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    ForwardAnswer:
      type: object
      required: [forwarded, tenant_id, correlation_id]
      properties:
        forwarded:
          type: object
          required: [tenant_id, run_id, events_url, remote_stack_id, remote_run_id, remote_events_url, status]
          properties:
            tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
            run_id: {$ref: "../common.yaml#/components/schemas/Id"}
            events_url: {type: string, description: "Relative, at the node that was asked."}
            remote_stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
            remote_run_id: {$ref: "../common.yaml#/components/schemas/Id"}
            remote_events_url: {type: string, description: "Relative, at the executing node's federation listener; for the forwarding peer."}
            status: {type: string, enum: [queued, running, completed, failed, canceled]}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    RunAnswer:
      type: object
      required: [run, tenant_id, correlation_id]
      properties:
        run: {$ref: "../stack-a/openapi.yaml#/components/schemas/Run"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    CancelAnswer:
      type: object
      description: "`run`, or `cancel` for a peer's run that has not arrived."
      required: [tenant_id, correlation_id]
      properties:
        run: {$ref: "../stack-a/openapi.yaml#/components/schemas/Run"}
        cancel:
          type: object
          description: "At the federation listener: the peer's request is kept."
          required: [heard]
          properties:
            heard: {type: boolean, enum: [true]}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    ConcludeRequest:
      type: object
      required: [final]
      properties:
        final:
          type: object
          description: The event that ended the run at its origin.
          required: [sequence, event_id]
          properties:
            sequence: {type: integer, format: int64, minimum: 1}
            event_id: {$ref: "../common.yaml#/components/schemas/Name"}
        also:
          type: array
          x-agentos-empty: omitted
          maxItems: 255
          description: The ends of other runs.
          items:
            type: object
            required: [run_id, sequence, event_id]
            properties:
              run_id: {$ref: "../common.yaml#/components/schemas/Name"}
              sequence: {type: integer, format: int64, minimum: 1}
              event_id: {$ref: "../common.yaml#/components/schemas/Name"}
    ConcludeAnswer:
      type: object
      required: [concluded, tenant_id, correlation_id]
      properties:
        concluded: {$ref: "#/components/schemas/Concluded"}
        also:
          type: array
          items: {$ref: "#/components/schemas/Concluded"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    NotifyRequest:
      type: object
      required: [runs]
      properties:
        runs:
          type: array
          minItems: 1
          maxItems: 256
          items:
            type: object
            required: [tenant_id, run_id, sequence]
            properties:
              tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
              run_id: {$ref: "../common.yaml#/components/schemas/Name"}
              sequence: {type: integer, format: int64, minimum: 0, description: Of the last event at the executor.}
    PeerDeletionRequest:
      type: object
      required: [tenant_id, caller_tenant_id, created_until]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        caller_tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        user_id: {type: string, maxLength: 256, description: "The `context.user_id` that the executor was sent, of at most 256 bytes."}
        run_ids: {type: array, maxItems: 200, x-agentos-empty: omitted, items: {$ref: "../common.yaml#/components/schemas/Name"}}
        created_until: {$ref: "../common.yaml#/components/schemas/Time"}
    PeerDeletionAnswer:
      type: object
      required: [deletion, correlation_id]
      properties:
        deletion:
          type: object
          required: [status]
          properties:
            status: {type: string, enum: [waiting, deleted, refused, unable]}
            reason: {type: string}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    CheckRequest:
      type: object
      properties:
        stack_id: {type: string, description: Test only the address of this node of the peer.}
        agent_id: {type: string, description: "Also run this agent of the peer, unless it has a price."}
        local_tenant_id: {type: string, description: Our tenant whose grant the runs use; any suitable grant when left out.}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    CheckAnswer:
      type: object
      required: [check, correlation_id]
      properties:
        check:
          type: object
          required: [peering_id, organization, passed, failed, skipped, took_ms, steps]
          properties:
            peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
            organization: {type: string}
            passed: {type: integer, minimum: 0}
            failed: {type: integer, minimum: 0}
            skipped: {type: integer, minimum: 0}
            took_ms: {type: number, minimum: 0}
            steps: {type: array, items: {$ref: "#/components/schemas/CheckStep"}}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    CheckStep:
      type: object
      required: [group, name, status, took_ms]
      properties:
        group: {type: string, enum: [path, agreement, behavior]}
        name: {type: string}
        status: {type: string, enum: [ok, failed, skipped]}
        member: {type: string, description: "The node that made the test; `ORG/NODE` on the way back."}
        protocol: {type: string, enum: [tcp, websocket, tunnel]}
        address: {type: string}
        took_ms: {type: number, minimum: 0}
        reason: {type: string, description: "Why it failed or was skipped, or what it found. It may quote the peer."}
        remedy: {type: string, description: How to fix a failure.}
        warning: {type: boolean, description: "The step has passed, but found something to attend to."}
    ProbeAnswer:
      type: object
      required: [paths, correlation_id]
      properties:
        paths:
          type: array
          items:
            type: object
            required: [stack_id, address, reached]
            properties:
              stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
              address: {type: string}
              reached: {type: boolean}
        correlation_id: {type: string}
    LedgerSyncRequest:
      type: object
      required: [ledger]
      properties:
        ledger:
          type: object
          required: [peering_id, origin_cluster_id, executor_cluster_id]
          properties:
            peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
            origin_cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
            executor_cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
            generation: {type: integer, format: int64, minimum: 0, maximum: 4294967295}
        after: {type: integer, format: int64, minimum: 0, description: "The origin's last page, or 0."}
        head_hash: {$ref: "../common.yaml#/components/schemas/SHA256"}
        countersignatures:
          type: array
          x-agentos-empty: omitted
          maxItems: 16
          items:
            type: object
            required: [signature, countersignature]
            properties:
              number: {type: integer, format: int64}
              signature: {$ref: "../common.yaml#/components/schemas/PageSignature"}
              countersignature: {$ref: "../common.yaml#/components/schemas/PageCountersignature"}
        signers: {type: array, x-agentos-empty: omitted, maxItems: 32, items: {$ref: "../common.yaml#/components/schemas/PageSigner"}}
        statement:
          type: object
          required: [month]
          properties:
            month: {$ref: "#/components/schemas/StatementMonth"}
            missing:
              type: array
              x-agentos-empty: omitted
              maxItems: 1001
              items: {$ref: "#/components/schemas/StatementRow"}
              description: Rows with the state missing.
            closing: {type: boolean, description: "The statement is wanted before it is due, because the peering ends."}
        adjustments:
          type: array
          x-agentos-empty: omitted
          maxItems: 100
          items: {$ref: "#/components/schemas/Adjustment"}
          description: The origin's proposals.
        close: {type: boolean, description: "Sent by an executor that is about to revoke the peering, to the origin."}
        stopped: {type: string, description: Why the origin has stopped the ledger.}
        returned: {type: array, x-agentos-empty: omitted, maxItems: 16, items: {$ref: "#/components/schemas/SignedPage"}}
        authorities: {$ref: "#/components/schemas/SyncAuthorities"}
    SyncAuthorities:
      type: array
      x-agentos-empty: omitted
      maxItems: 128
      items: {type: string}
      description: Only for a ledger that a restore has closed. Former CAs and their endorsements, as DER in base64.
    LedgerSyncAnswer:
      type: object
      required: [head, countersigned, pages, signers, correlation_id]
      properties:
        head: {type: integer, format: int64, minimum: 0, description: "The executor's last page, or 0."}
        countersigned: {type: integer, format: int64, minimum: 0, description: The last page whose countersignature it has.}
        pages: {type: array, maxItems: 16, items: {$ref: "#/components/schemas/SignedPage"}}
        signers: {type: array, maxItems: 32, items: {$ref: "../common.yaml#/components/schemas/PageSigner"}}
        stopped: {type: boolean, description: The ledger takes no more pages.}
        authorities: {$ref: "#/components/schemas/SyncAuthorities"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    NotifyAnswer:
      type: object
      required: [found, correlation_id]
      properties:
        found: {type: integer, minimum: 0, maximum: 256, description: How many of the runs the caller executes.}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    Concluded:
      type: object
      required: [run_id, status, completed_at, superseded]
      properties:
        run_id: {$ref: "../common.yaml#/components/schemas/Name"}
        status: {type: string, enum: [queued, running, completed, failed, canceled], nullable: true, description: "Null for a run that never came."}
        completed_at: {type: string, format: date-time, nullable: true}
        superseded: {type: boolean, description: "The run has not ended here with that event."}

    # Events that another organisation's node brings.
    IngestRequest:
      type: object
      required: [events]
      properties:
        events:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            description: An event, bare or wrapped.
            anyOf:
              - $ref: "#/components/schemas/PushedEnvelope"
              - $ref: "#/components/schemas/PushedEvent"
        ingest:
          type: object
          properties:
            source_stack_id: {type: string, description: "The node that sends; another one than the certificate's is 403."}
            dedupe:
              type: object
              properties:
                mode: {type: string, enum: [event_id], default: event_id}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PushedEnvelope:
      type: object
      required: [event]
      properties:
        event: {$ref: "#/components/schemas/PushedEvent"}
    PushedEvent:
      type: object
      description: >-
        An event as Stack A's document tells them, on one line of at most 264 KiB. What it has to hold to be read at all is said
        here; an event that is of no type an executor may write is refused by itself.
      required: [event_id, sequence, time, type, tenant_id, agent_id, run_id, payload]
      properties:
        event_id: {type: string, minLength: 1}
        sequence: {type: integer, format: int64, minimum: 1}
        time: {type: string, minLength: 1}
        type: {type: string, minLength: 1}
        tenant_id: {type: string, minLength: 1}
        agent_id: {type: string, minLength: 1}
        run_id: {type: string, minLength: 1}
        step_id: {type: string, nullable: true}
        trace:
          type: object
          nullable: true
          properties:
            traceparent: {type: string}
            span_id: {type: string}
        payload: {type: object, additionalProperties: true}
    IngestAnswer:
      type: object
      required: [accepted, rejected, duplicates, rejections, tenant_id, correlation_id]
      properties:
        accepted: {type: integer, minimum: 0}
        rejected: {type: integer, minimum: 0, description: Duplicates are among them.}
        duplicates: {type: integer, minimum: 0}
        rejections:
          type: array
          items:
            type: object
            required: [event_id, reason]
            properties:
              event_id: {type: string}
              reason: {type: string, enum: [duplicate, not_owner, wrong_tenant, body_changed, gap, after_final, type_not_allowed]}
              expected_sequence: {type: integer, format: int64, minimum: 1, description: "With `gap`: the sequence that is to come."}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}

    # The relations to other organisations.
    Grant:
      type: object
      description: >-
        What one side lets the other do for one tenant. In exports and in `grants`, `tenant_id` is the other organisation's, which
        acts here as `local_tenant_id`; in imports, ours is `local_tenant_id`, which acts there as `tenant_id`.
      required: [tenant_id, local_tenant_id, scopes]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        local_tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        scopes: {type: array, items: {type: string}}
        quotas: {$ref: "#/components/schemas/GrantQuotas"}
        agents:
          type: array
          nullable: true
          x-agentos-null: never-returned
          items: {type: string}
          description: The agents that may be run; absent sets no bound.
        max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        delete_on_request: {type: boolean, description: "Promises to carry out the buyer's deletion requests without an administrator's decision."}
        journal: {type: string, description: "`full` or `withheld`: what the caller sees of its runs. Absent means `full`."}
    GrantQuotas:
      type: object
      description: A put keeps a limit that it omits, and null lifts the limit.
      properties:
        max_concurrent_runs: {type: integer, format: int64, minimum: 0, nullable: true, x-agentos-null: never-returned, description: How many runs the buyer may have at once.}
        budget:
          type: object
          nullable: true
          x-agentos-null: never-returned
          description: What all runs under the grant may cost per calendar window, in UTC.
          required: [max_cost_usd, window]
          properties:
            max_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: The amount for each window.}
            window: {type: string, enum: [minute, hour, day, month], description: The calendar period.}
            lower_cap: {type: boolean, description: "Lowers a priced run's cap to the rest of the budget, instead of refusing the run. Omitted means `true`."}
        max_run_cost_usd:
          type: number
          nullable: true
          x-agentos-null: never-returned
          minimum: 0
          maximum: 1000000
          description: What one run may cost. With a budget, the default is the offer's cap, or else a hundredth of the budget.
    GrantBudgetStatus:
      type: object
      description: The budget of an exported grant in its current window. `spent` doesn't include `reserved`.
      required: [tenant_id, level, unit, window, limit, spent, reserved, resets_at]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        level: {type: string, enum: [grant]}
        seller_tenant_id: {type: string, description: Set in a local peering.}
        unit: {type: string, enum: [usd]}
        window: {type: string, enum: [minute, hour, day, month]}
        limit: {type: number, minimum: 0}
        spent: {type: number, minimum: 0}
        reserved: {type: number, minimum: 0}
        resets_at: {$ref: "../common.yaml#/components/schemas/Time"}
    GrantGiven:
      type: object
      description: >-
        What the other organisation is to be let do for one of its tenants, as one of ours. A tenant of theirs is named once.
        If `scopes`, `agents` or `journal` is omitted, a stored grant keeps its value.
      required: [tenant_id, local_tenant_id]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        local_tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        scopes:
          type: array
          nullable: true
          maxItems: 64
          description: >-
            Those that administer, or define what others use, can't be given. A new grant gets `runs:create`, `runs:read`,
            `runs:cancel` and `tools:invoke` by default.
          items:
            type: string
            enum:
              - runs:create
              - runs:read
              - runs:cancel
              - runs:forward
              - agents:read
              - tools:invoke
              - memory:read
              - memory:write
              - models:invoke
              - models:list
              - policy:check
              - events:read
              - events:ingest
              - peers:read
        quotas: {$ref: "#/components/schemas/GrantQuotas"}
        agents:
          type: array
          nullable: true
          maxItems: 1000
          description: >-
            The agents that may be run: `["*"]` allows all, and an empty list none. A new grant with `runs:create` must name them.
          items: {type: string, pattern: '^([A-Za-z0-9._-]{1,128}|\*)$'}
        max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        delete_on_request: {type: boolean, description: "Promises to carry out the buyer's deletion requests without an administrator's decision."}
        journal:
          type: string
          enum: [full, withheld]
          description: With `withheld`, which is the default of a new grant, the caller gets the result of its runs, but not the host's tool calls, intermediate answers, models or costs.
    Peering:
      type: object
      required: [peering_id, organization, trust_domain, state, fingerprints, exports, imports, addresses, gossip, created_at, updated_at]
      properties:
        peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {type: string, description: "The other side's, as are the three below; empty until the invitation is accepted."}
        trust_domain: {type: string}
        cluster_id: {type: string, description: Absent until then.}
        local:
          type: object
          description: Set if both sides are tenants of this cluster.
          required: [seller_tenant_id, buyer_tenant_id]
          properties:
            seller_tenant_id: {type: string}
            buyer_tenant_id: {type: string}
            customer: {type: boolean, description: An offer has created the buyer.}
        pseudonymous: {type: boolean, description: "Of a local peering: the seller's suppliers get pseudonyms for the buyer and its people."}
        former_cluster_ids: {type: array, maxItems: 16, items: {type: string}, description: "Those that reattachments have replaced, the latest first."}
        detached: {type: string, description: "Only while the called node sees that the two sides don't accept each other's cluster: why, and the remedy."}
        addresses: {type: array, items: {type: string}, description: "HOST:PORT of its federation listeners, or URLs of its ingress; `tunnel.invalid:1` if it only dials out."}
        state: {type: string, enum: [invited, active, suspended, revoked]}
        fingerprints:
          type: object
          description: SHA-256 of both sides' CA certificates, for people to compare.
          required: [ours, theirs]
          properties:
            ours: {type: string}
            theirs: {type: string}
        our_ca_retired: {type: boolean, description: "Present and true while the other side, as far as is known, still accepts the CA of `fingerprints.ours` although that is retired."}
        exports: {type: array, description: What the other side may do here., items: {$ref: "#/components/schemas/Grant"}}
        imports: {type: array, description: What this side may do there., items: {$ref: "#/components/schemas/Grant"}}
        budgets: {type: array, description: Only when one peering is read., items: {$ref: "#/components/schemas/GrantBudgetStatus"}}
        gossip: {type: boolean}
        introduce:
          type: object
          description: This side's consent to introductions; absent if there is none.
          required: [me, others]
          properties:
            me: {type: boolean}
            others: {type: boolean}
        introduction:
          type: object
          description: The organisation to which this side has bound its invitation.
          required: [organization, fingerprint, via, verified]
          properties:
            organization: {type: string}
            fingerprint: {type: string}
            via: {type: string, description: The introducer.}
            verified: {type: boolean, description: The operator has named the fingerprint.}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        invitation_expires_at: {type: string, format: date-time, pattern: "Z$", description: "Only while the invitation is open."}
    IntroduceRequest:
      type: object
      description: What is left out stays.
      properties:
        me: {type: boolean, description: "The partner gets our card, and may pass it on."}
        others: {type: boolean, description: The partner gets the cards of our other partners.}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    IntroduceAnswer:
      type: object
      required: [peering, tenant_id, correlation_id]
      properties:
        peering: {$ref: "#/components/schemas/Peering"}
        warnings: {type: array, items: {type: string}}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    PeeringRequestCreate:
      type: object
      required: [organization, via]
      properties:
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        via: {$ref: "../common.yaml#/components/schemas/Name"}
        expect_fingerprint: {type: string, description: The fingerprint that the card must have.}
        url: {type: string, description: "The URL of this cluster's ingress, as for an invitation."}
        ttl_seconds: {type: integer, format: int64, minimum: 0, maximum: 604800, default: 604800, description: 0 is the default.}
        allow_former_name: {type: boolean, default: false, description: "Allows an organisation that has a revoked peering's name but another CA, although it can then read the former peer's private memory."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PeeringRequestAccept:
      type: object
      required: [expect_fingerprint]
      properties:
        expect_fingerprint: {type: string, description: "The sender's fingerprint, as it has told it in another way; hex, with or without colons."}
        url: {type: string, description: "The URL of the sender's ingress, which replaces what its invitation names."}
        own_url: {type: string, description: "The URL of this cluster's ingress, for a sender that can't be reached."}
        allow_former_name: {type: boolean, default: false, description: "Allows an organisation that has a revoked peering's name but another CA, although it can then read the former peer's private memory."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    OpenPeeringRequest:
      type: object
      required: [peering_id, organization, trust_domain, fingerprint, via, via_peering_id, issued_at, expires_at]
      properties:
        peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        trust_domain: {type: string}
        fingerprint: {type: string, description: "As the request claims it; the introducer could have invented it."}
        via: {$ref: "../common.yaml#/components/schemas/Name"}
        via_peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        issued_at: {$ref: "../common.yaml#/components/schemas/Time"}
        expires_at: {$ref: "../common.yaml#/components/schemas/Time"}
    Card:
      type: object
      description: The payload of a signed card.
      required: [organization, trust_domain, cluster_id, fingerprint, addresses, offers, issued_at, expires_at]
      properties:
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        trust_domain: {type: string}
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        fingerprint: {type: string, description: SHA-256 of its CA certificate.}
        addresses: {type: array, items: {type: string}}
        offers: {type: array, items: {type: string}, description: "The titles of its listed offers; a stranger's text."}
        issued_at: {$ref: "../common.yaml#/components/schemas/Time"}
        expires_at: {$ref: "../common.yaml#/components/schemas/Time"}
    SeenCard:
      type: object
      description: The card of an organisation that is only introduced.
      required: [organization, trust_domain, cluster_id, fingerprint, addresses, offers, issued_at, expires_at, introduced_by, conflict]
      properties:
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        trust_domain: {type: string}
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        fingerprint: {type: string, description: SHA-256 of its CA certificate.}
        addresses: {type: array, items: {type: string}}
        offers: {type: array, items: {type: string}, description: "The titles of its listed offers; a stranger's text."}
        issued_at: {$ref: "../common.yaml#/components/schemas/Time"}
        expires_at: {$ref: "../common.yaml#/components/schemas/Time"}
        introduced_by: {type: array, items: {type: string}}
        conflict: {type: boolean, description: The same name is known with another fingerprint.}
    CardDigests:
      type: object
      description: The cards that the calling organisation can fetch. A digest is absent if there are none.
      properties:
        own: {type: string}
        others: {type: string}
    NodeSignature:
      type: object
      required: [value, certificate, ca]
      properties:
        value: {type: string, format: byte, description: ECDSA in ASN.1.}
        certificate: {type: string, format: byte, description: "The node's, DER."}
        ca: {type: string, format: byte, description: "The certificate of its CA, DER."}
    SignedText:
      type: object
      description: A card or a message.
      required: [payload, signature]
      properties:
        payload: {type: string, format: byte, description: JSON.}
        signature: {$ref: "#/components/schemas/NodeSignature"}
    CardsAnswer:
      type: object
      required: [cards, correlation_id]
      properties:
        cards:
          type: object
          required: [others, digests]
          properties:
            card: {$ref: "#/components/schemas/SignedText"}
            others: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/SignedText"}}
            digests: {$ref: "#/components/schemas/CardDigests"}
        correlation_id: {type: string}
    PeeringWish:
      type: object
      description: An invitation, when there is no token, or its acceptance.
      properties:
        token: {type: string, description: "The text of an invitation, to accept it; goes with expect_fingerprint, url and allow_former_name alone."}
        url:
          type: string
          description: >-
            The URL at which an ingress passes WebSockets to the inviter's web listeners: http or https, at most 512 bytes, without user, query
            or fragment. It is dialled instead of the inviter's addresses. With a token, it replaces the URL in the invitation.
        expect_fingerprint:
          type: string
          description: "What the inviter's CA must be, as its operator has told by another way; hex, with or without colons."
        peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        ttl_seconds: {type: integer, format: int64, minimum: 0, maximum: 2592000, default: 86400, description: "How long the invitation is good; 0 is the default."}
        allow_former_name: {type: boolean, default: false, description: "Allows an organisation that has a revoked peering's name but another CA, although it can then read the former peer's private memory."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    WrappedPeeringWish:
      type: object
      required: [peering]
      properties:
        peering: {$ref: "#/components/schemas/PeeringWish"}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PeeringCreateRequest:
      description: The request, bare or under `peering`, not both.
      anyOf:
        - $ref: "#/components/schemas/WrappedPeeringWish"
        - $ref: "#/components/schemas/PeeringWish"
    PeeringCreatedAnswer:
      type: object
      required: [peering, tenant_id, correlation_id]
      properties:
        peering: {$ref: "#/components/schemas/Peering"}
        token: {type: string, description: "The invitation, under 2 KB of text; a secret. Shown once, and not in a replay."}
        expires_at: {type: string, format: date-time, pattern: "Z$", description: Of the invitation.}
        warnings: {type: array, items: {type: string}, description: "Addresses of this cluster that the other side probably can't dial."}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    PeeringAnswer:
      type: object
      required: [peering, tenant_id, correlation_id]
      properties:
        peering: {$ref: "#/components/schemas/Peering"}
        warnings: {type: array, items: {type: string}, description: "With a request and its acceptance: addresses of this cluster that the other side probably can't dial. When the peering is read: lists of agents that the other side doesn't get, and the tenants that keep a revoked peer's data."}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    PeeringsAnswer:
      type: object
      required: [peerings, next_cursor, tenant_id, correlation_id]
      properties:
        peerings: {type: array, items: {$ref: "#/components/schemas/Peering"}}
        requests: {type: array, description: "All open requests for a peering, on every page.", items: {$ref: "#/components/schemas/OpenPeeringRequest"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    ExportsRequest:
      type: object
      required: [exports]
      properties:
        exports: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/GrantGiven"}, description: An empty list grants nothing. At most 64 KiB in all.}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    ExportsAnswer:
      type: object
      required: [exports, peering, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: "Probable mistakes, such as an agent that doesn't exist."}
        exports: {type: array, items: {$ref: "#/components/schemas/Grant"}}
        peering: {$ref: "#/components/schemas/Peering"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    AddressesRequest:
      type: object
      required: [addresses]
      properties:
        addresses: {type: array, minItems: 1, maxItems: 64, items: {type: string, description: HOST:PORT}}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PeeringReattachRequest:
      type: object
      required: [cluster_id]
      properties:
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        unseen: {type: boolean, description: "Accept an id that the other side hasn't shown, as while the peering is suspended."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    PeeringCARequest:
      type: object
      required: [bundle]
      properties:
        bundle: {type: string, maxLength: 16384, description: "One to 8 CA certificates of the peering's trust domain in PEM, the one that signs first."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    AddressesAnswer:
      type: object
      required: [addresses, peering, tenant_id, correlation_id]
      properties:
        addresses: {type: array, items: {type: string, description: HOST:PORT}}
        peering: {$ref: "#/components/schemas/Peering"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    OfEachSide:
      type: object
      required: [inviter, accepter]
      properties:
        inviter: {type: string}
        accepter: {type: string}
    PeeringJoinRequest:
      type: object
      description: What the accepter is.
      required: [peering_id, organization, trust_domain, cluster_id, fingerprint, bundle, addresses, nonce, proof]
      properties:
        peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        trust_domain: {type: string, pattern: "^[a-z0-9._-]+$", minLength: 1, maxLength: 255}
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        fingerprint: {type: string, pattern: "^[0-9a-f]{64}$", description: SHA-256 of its CA certificate.}
        bundle: {type: string, description: "Its CA certificate, PEM."}
        addresses: {type: array, minItems: 1, maxItems: 64, items: {type: string}, description: "HOST:PORT of its federation listeners, or URLs of its ingress."}
        nonce: {type: string, minLength: 1, maxLength: 128}
        proof: {type: string, description: "HMAC-SHA-256 in hex. The section Invitations of the Schemas Appendix defines its key and its input."}
        signature: {$ref: "#/components/schemas/NodeSignature"}
    PeeringJoinAnswer:
      type: object
      required: [peering, correlation_id]
      properties:
        peering:
          type: object
          required: [peering_id, state, organization, trust_domain, cluster_id, addresses, fingerprints, bundles, exports]
          properties:
            peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
            state: {type: string, enum: [active]}
            organization: {type: string, description: "The inviter's, as are the three below."}
            trust_domain: {type: string}
            cluster_id: {type: string}
            addresses: {type: array, items: {type: string}}
            fingerprints: {$ref: "#/components/schemas/OfEachSide"}
            bundles: {$ref: "#/components/schemas/OfEachSide"}
            exports: {type: array, description: "What the accepter may do at the inviter's.", items: {$ref: "#/components/schemas/Grant"}}
        correlation_id: {type: string}

    # A tenant's rules of where its runs go.
    AnnouncedTerms:
      type: object
      description: Terms that replace those of an offer at a later time.
      required: [terms, from]
      properties:
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        from: {$ref: "../common.yaml#/components/schemas/Time"}
    Offer:
      type: object
      required: [offer_id, tenant_id, agent_id, peering_id, organization, partner_tenant_id, terms, journal, granted, created_at, updated_at]
      properties:
        offer_id: {$ref: "../common.yaml#/components/schemas/Name"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        peering_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {type: string}
        partner_tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        announced: {$ref: "#/components/schemas/AnnouncedTerms"}
        journal: {type: string, enum: [withheld, full]}
        share_memory: {type: boolean}
        shared_namespaces: {type: array, items: {type: string}, description: "The namespaces for which `share_memory` was given. The partner's runs share no others."}
        private_memory: {type: boolean, description: "True while the partner's runs may use private memory without the grant's memory scopes. False once one of those was removed from the grant."}
        bound_partner: {type: string, description: "The value of an argument that is bound to `partner`, in the buyer's runs."}
        pseudonymous: {type: boolean, description: "The seller's suppliers get pseudonyms for the buyer and its people."}
        follow_retention: {type: boolean, description: A customer's runs of the agent get the seller's retention period. Chat calls and runs with an idempotency key stay at least 24 hours.}
        stream: {type: boolean, description: "Sends the model's text while it is generated, also if the journal is withheld."}
        fixed_schema: {type: boolean, description: Answers must also fit the agent's own output_schema.}
        keep_grant: {type: boolean}
        listed: {type: boolean, description: The agent's name is on this organisation's card.}
        description: {type: string, description: "The agent's description, which the buyer reads. Only in the response to a `POST`."}
        unavailable: {type: boolean, description: "Whether the buyer is told that runs will fail. Only when one offer is read, and in a list with `health`."}
        verdict: {$ref: "../common.yaml#/components/schemas/TargetVerdict"}
        granted: {type: boolean, description: False while the peering's grants don't let the partner run the agent.}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
    OfferAddRequest:
      type: object
      required: [offer]
      properties:
        offer:
          type: object
          description: With `agent_id`, `tool_id` or `model_ref`, and with `organization` or `customer_id`. For an existing offer, what is left out stays.
          properties:
            tenant_id: {type: string, description: "Our tenant; when left out, the one that the call acts for."}
            agent_id: {type: string, description: "The agent; with `tool_id` or `model_ref`, the id of the agent that is created."}
            tool_id: {type: string}
            model_ref: {type: string}
            organization: {$ref: "../common.yaml#/components/schemas/Name"}
            partner_tenant_id: {type: string, description: "The partner's tenant; when left out, the one with the id of ours."}
            customer_id: {type: string, description: "Instead of `organization`: a tenant of this cluster, which is created with a key if it is new. A new offer to it must have `terms`."}
            terms: {$ref: "../common.yaml#/components/schemas/Terms"}
            from: {type: string, format: date-time, description: Announces the terms for this time.}
            announced:
              type: object
              description: The stored offer's `announced`, unchanged. It keeps the announcement, which `terms` would withdraw.
              properties:
                terms: {$ref: "../common.yaml#/components/schemas/Terms"}
                from: {$ref: "../common.yaml#/components/schemas/Time"}
            journal: {type: string, enum: [withheld, full], description: A new offer is withheld when it is left out.}
            budget:
              type: object
              description: Is set in the grant.
              required: [max_cost_usd, window]
              properties:
                max_cost_usd: {type: number, minimum: 0, maximum: 1000000}
                window: {type: string, enum: [minute, hour, day, month]}
                lower_cap: {type: boolean, description: "Lowers a priced run's cap to the rest of the budget, instead of refusing the run. Omitted means `true`."}
            max_run_cost_usd: {type: number, minimum: 0, maximum: 1000000, description: "Is set in the grant."}
            share_memory: {type: boolean, default: false, description: "Confirms that the partner's runs may use the namespaces that the agent now shares with other runs. `false` keeps an earlier consent."}
            end_sharing: {type: boolean, default: false, description: "Withdraws the consent that `share_memory` gave."}
            pseudonymous: {type: boolean, description: "Hides a buyer of this cluster from the seller's suppliers, under all of its offers. Left out, the setting stays; it is true for a new customer."}
            follow_retention: {type: boolean, description: A customer's runs of the agent get the seller's retention period. It is true for an offer that creates its customer. Chat calls and runs with an idempotency key stay at least 24 hours.}
            stream: {type: boolean, description: "Sends the model's text while it is generated, also if the journal is withheld."}
            fixed_schema: {type: boolean, description: "Answers must also fit the agent's own output_schema, whatever the buyer asks for. It is true for a new offer."}
            listed: {type: boolean, description: Puts the agent's name on this organisation's card.}
            keep_grant: {type: boolean, default: false, description: "Confirms that the partner keeps a grant for all agents. Left out, an earlier confirmation stays; `false` ends it."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    CustomerAccess:
      type: object
      description: How a customer calls the agent. Only the call that creates the customer returns its key.
      required: [tenant_id, openai_url, mcp_url, a2a_url]
      properties:
        tenant_id: {type: string}
        key_id: {type: string}
        secret: {type: string}
        openai_url: {type: string}
        mcp_url: {type: string}
        a2a_url: {type: string}
        a2a_whole_url: {type: string, description: "Like `a2a_url`, but its streams have each answer in one piece, which agent frameworks need."}
    OfferAnswer:
      type: object
      required: [offer, tenant_id, correlation_id]
      properties:
        offer: {$ref: "#/components/schemas/Offer"}
        customer: {$ref: "#/components/schemas/CustomerAccess"}
        warnings: {type: array, items: {type: string}}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    OffersAnswer:
      type: object
      required: [offers, next_cursor, tenant_id, correlation_id]
      properties:
        offers: {type: array, items: {$ref: "#/components/schemas/Offer"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    OfferAnnouncement:
      type: object
      description: Terms that replace those of the offer at a later time.
      required: [from, terms]
      properties:
        from: {type: string, description: "A date, which means midnight UTC, or a time in RFC 3339. Once it has passed, these terms are the offer's."}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
    OfferDefinition:
      type: object
      description: One agent that the buyer may run, and its price.
      required: [agent_id, terms]
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        announced: {$ref: "#/components/schemas/OfferAnnouncement"}
        journal: {type: string, enum: [withheld, full], default: withheld, description: What the buyer sees of its runs.}
        listed: {type: boolean, description: Puts the agent's name on this organisation's card.}
        stream: {type: boolean, description: "Sends the text of answers while it is generated, also if the journal is withheld."}
        fixed_schema: {type: boolean, default: true, description: Answers must also fit the agent's own output schema.}
        shared_namespaces: {type: array, nullable: true, x-agentos-null: never-returned, items: {type: string}, description: "The namespaces of memory that the buyer's runs may share with other runs. If the agent shares another, the put is 409."}
        keep_grant: {type: boolean, description: "Lets other grants allow the agent without an offer. A get and a list also report it while another grant does so."}
    GrantDefinition:
      type: object
      description: A grant to one tenant of a peer, with its offers. A get and a list omit the values that are defaults.
      required: [grant_id, tenant_id, etag]
      properties:
        grant_id: {type: string, description: "The buyer, as `ORGANISATION/TENANT`."}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agents: {type: array, maxItems: 1000, x-agentos-empty: omitted, items: {type: string}, description: "The agents that the buyer may run without an offer, or only `*` for all. Omitted or empty, there are none."}
        scopes: {type: array, maxItems: 64, nullable: true, x-agentos-null: never-returned, items: {type: string}, description: "Omitted, they follow from the offers, unless the buyer is paused. Given, they are exact. Without `runs:create` and `runs:read`, the buyer can't use the offers."}
        quotas: {$ref: "#/components/schemas/GrantQuotas"}
        max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        delete_on_request: {type: boolean, description: "Promises to carry out the buyer's deletion requests without an administrator's decision."}
        journal: {type: string, enum: [withheld, full], description: "Omitted, each offer decides, unless the grant has `agents`: then it is `withheld`."}
        offers: {type: array, maxItems: 200, x-agentos-empty: omitted, items: {$ref: "#/components/schemas/OfferDefinition"}, description: "Omitted or empty, there are none."}
        managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The set that the grant belongs to. A put that omits it keeps the stored name, and `none` removes the grant from its set."}
        etag: {type: string, description: The ETag of the grant and its offers.}
    GrantPut:
      type: object
      required: [grant]
      properties:
        grant:
          type: object
          properties:
            grant_id: {type: string, description: "May be left out; else it is the one in the path."}
            tenant_id: {type: string, description: "May be left out; else it is the caller's own."}
            agents: {type: array, maxItems: 1000, x-agentos-empty: omitted, items: {type: string}, description: "The agents that the buyer may run without an offer, or only `*` for all. Omitted or empty, there are none."}
            scopes: {type: array, maxItems: 64, nullable: true, x-agentos-null: never-returned, items: {type: string}, description: "What the buyer may do. Omitted, they follow from the offers, unless the buyer is paused. Given, they are exact. Without `runs:create` and `runs:read`, the buyer can't use the offers."}
            quotas: {$ref: "#/components/schemas/GrantQuotas"}
            max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
            delete_on_request: {type: boolean, description: "Promises to carry out the buyer's deletion requests without an administrator's decision."}
            journal: {type: string, enum: [withheld, full], description: "What the buyer sees of its runs. Omitted, each offer decides, unless the grant has `agents`: then it is `withheld`."}
            offers: {type: array, maxItems: 200, x-agentos-empty: omitted, items: {$ref: "#/components/schemas/OfferDefinition"}, description: "The agents that the buyer may run under terms. Omitted or empty, there are none."}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The set that the grant belongs to. A put that omits it keeps the stored name, and `none` removes the grant from its set."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    GrantAnswer:
      type: object
      required: [grant, tenant_id, correlation_id]
      properties:
        grant: {$ref: "#/components/schemas/GrantDefinition"}
        warnings: {type: array, items: {type: string}, description: "After a put: the warnings and notices of its plan, and what fails in the runs under its offers."}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    GrantsAnswer:
      type: object
      required: [grants, next_cursor, tenant_id, correlation_id]
      properties:
        grants: {type: array, items: {$ref: "#/components/schemas/GrantDefinition"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    OfferDetails:
      type: object
      description: The seller's text, which has to be escaped for display.
      required: [kind, name, description]
      properties:
        kind: {type: string, enum: [agent, tool, model]}
        name: {type: string, maxLength: 256}
        description: {type: string, maxLength: 4096}
        input_schema: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
        output_schema: {type: object, nullable: true, x-agentos-null: never-returned, additionalProperties: true}
        outside_agent:
          type: object
          description: Set if an outside agent does the work. It doesn't stream, call the client's tools or read an output schema. The digest doesn't cover this.
          required: [file_types]
          properties:
            file_types: {type: array, maxItems: 32, items: {type: string}, description: The media types of the files that it takes.}
    OfferSummary:
      type: object
      description: An offer to the tenant `tenant_id` of the calling organisation.
      required: [tenant_id, agent_id, terms, journal, digest]
      properties:
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        announced: {$ref: "#/components/schemas/AnnouncedTerms"}
        journal: {type: string, enum: [withheld, full]}
        delete_on_request: {type: boolean, description: The seller has promised to carry out deletion requests.}
        digest: {type: string, description: Identifies the details.}
        details: {$ref: "#/components/schemas/OfferDetails"}
        unavailable: {type: boolean, description: "Whether the agent's runs are known to fail. Absent if the seller doesn't say."}
        timeout_ms: {type: integer, format: int64, description: "The time limit of the agent's runs. Absent if the seller doesn't say."}
        open_schema: {type: boolean, description: "The offer doesn't fix the output schema, which is then no term."}
        budget_resets_at: {type: string, format: date-time, description: "In capabilities, while the grant's budget has no room for a run under this offer."}
    PublishedOffersAnswer:
      type: object
      required: [offers, next_cursor, correlation_id]
      properties:
        offers: {type: array, items: {$ref: "#/components/schemas/OfferSummary"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    CatalogEntry:
      type: object
      required: [organization, agent_id, terms, journal, digest, stale, seen_at, state]
      properties:
        organization: {type: string}
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        announced: {$ref: "#/components/schemas/AnnouncedTerms"}
        journal: {type: string, enum: [withheld, full]}
        delete_on_request: {type: boolean, description: The seller has promised to carry out deletion requests.}
        digest: {type: string, description: Identifies the details.}
        details: {$ref: "#/components/schemas/OfferDetails"}
        stale: {type: boolean, description: "The seller did not answer: the entry is as it was at `seen_at`, and has no details."}
        seen_at: {$ref: "../common.yaml#/components/schemas/Time"}
        state: {type: string, enum: [available, in_use, price_changed, details_changed]}
        unavailable: {type: boolean, description: "Whether the seller expects runs to fail. Absent if the seller doesn't say, or did not answer."}
        timeout_ms: {type: integer, format: int64, description: "The time limit of the agent's runs. Absent if the seller doesn't say."}
        route_id: {$ref: "../common.yaml#/components/schemas/Name"}
        accepted: {$ref: "../common.yaml#/components/schemas/Terms"}
        verdict: {$ref: "../common.yaml#/components/schemas/TargetVerdict"}
    CatalogAnswer:
      type: object
      required: [entries, next_cursor, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: Invalid offers that were left out.}
        entries: {type: array, items: {$ref: "#/components/schemas/CatalogEntry"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    CatalogEntryAnswer:
      type: object
      required: [entry, tenant_id, correlation_id]
      properties:
        entry: {$ref: "#/components/schemas/CatalogEntry"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    OfferUseRequest:
      type: object
      properties:
        use:
          type: object
          properties:
            as_tool: {type: string, description: The id of a tool of kind `agent` to create.}
            no_files: {type: boolean, description: "Whether the tool withholds the calling run's files. Omitted, a tool keeps its setting for the same seller, and sends no files to a new seller in another organisation."}
            history: {type: boolean, description: "The tool's calls in one run are a conversation. Left out, a tool keeps its setting, and a new one has none."}
            also: {type: boolean, default: false, description: Adds the partner to the places of an agent id that the tenant has already.}
            announced: {type: boolean, default: false, description: Also accepts the announced terms from their date on.}
            policy_id: {type: string, description: The ruleset that redacts what is sent to this partner; `pol_default` for a new route.}
            require_receipts: {type: boolean, description: Sets that member of the route.}
            no_client_tools: {type: boolean, description: "Sets that member of the route. Omitted, the route keeps its value, which is `true` for a new route to another organisation."}
            on_failure: {type: string, enum: [none, avoid, replace], description: "Sets that field of the route. Omitted, the route keeps its value."}
            restore_values: {type: boolean, description: "Sets that member of the route. Omitted, the route keeps its value, which is `true` for a new route to another organisation. It must not be `true` with `no_redact`."}
            no_redact: {type: boolean, default: false}
            max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
            expect_terms: {$ref: "../common.yaml#/components/schemas/Terms"}
            expect_announced: {$ref: "../common.yaml#/components/schemas/Terms"}
            expect_digest: {type: string}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    OfferUseAnswer:
      type: object
      required: [used, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: Says if priced runs get no receipts.}
        non_redacting_rulesets: {$ref: "../common.yaml#/components/schemas/NonRedactingRulesets"}
        used:
          type: object
          required: [entry, route]
          properties:
            entry: {$ref: "#/components/schemas/CatalogEntry"}
            route: {$ref: "#/components/schemas/Route"}
            tool: {type: object, additionalProperties: true, description: A tool of Stack A.}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    RouteMatch:
      type: object
      description: Which runs the route is for; what is left out matches every run.
      properties:
        agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
        labels:
          type: object
          x-agentos-empty: omitted
          maxProperties: 16
          additionalProperties: {type: string, maxLength: 256}
          description: The run must have all of these labels.
        model_tier: {type: string, enum: [fast, balanced, premium], description: "The tier that the caller prefers, else that of the agent here."}
        region: {$ref: "../common.yaml#/components/schemas/Name"}
        data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        required_capabilities:
          type: array
          x-agentos-empty: omitted
          maxItems: 32
          description: The names in `supports` that each target must have. They ask nothing of the run. Responses spell them with `_`.
          items: {$ref: "../common.yaml#/components/schemas/Name"}
    RouteTarget:
      type: object
      description: A node, an organisation, a node of an organisation (both members), or this cluster.
      required: [weight]
      properties:
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {$ref: "../common.yaml#/components/schemas/Name"}
        local: {type: boolean, enum: [true]}
        weight: {type: integer, minimum: 0, maximum: 1000, description: The share of runs that go here. With 0 it takes what no other can.}
        terms: {$ref: "../common.yaml#/components/schemas/Terms"}
        announced: {$ref: "#/components/schemas/AnnouncedTerms"}
        redact: {type: string, description: Replaces the route's ruleset for this target; the empty string is none.}
        max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
        seller_tenant_id: {type: string, description: The tenant of this cluster whose offer the target uses.}
        pinned: {$ref: "#/components/schemas/OfferDetails"}
        tool_id: {type: string, description: The tool that has the pinned details.}
        binds_schema: {type: boolean, description: The pinned output schema is a term of all runs.}
    Route:
      type: object
      required: [route_id, tenant_id, match, targets, lost_after_ms, on_lost, created_at, updated_at]
      properties:
        route_id: {$ref: "../common.yaml#/components/schemas/Name"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
        match: {$ref: "#/components/schemas/RouteMatch"}
        targets: {type: array, items: {$ref: "#/components/schemas/RouteTarget"}}
        lost_after_ms:
          type: integer
          format: int64
          minimum: 0
          maximum: 86400000
          description: How long a peer may be silent before a run there is given up; 0 waits for the run's own deadline.
        on_lost: {type: string, enum: [fail, replace]}
        on_failure: {type: string, enum: [none, avoid, replace], description: "What happens when a target accepts runs and fails them. Absent means `none`."}
        slow_after_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "The time after which a run counts as a failure of its target. Absent or 0 is no limit."}
        sticky: {type: string, enum: [principal, session, user], description: "Which runs stay with one target. Absent means `principal`."}
        max_hold_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "How long a run is held while no target is reachable; absent if it waits for its deadline."}
        require_receipts: {type: boolean, description: Priced runs go only to peers with the feature `receipts`.}
        no_client_tools: {type: boolean, description: "Runs leave without the client's tools, and without earlier calls and results of these tools. Local targets still get them."}
        adopt_timeout: {type: boolean, description: "A run without `timeout_ms` gets the time limit of its executor's agent, if that is longer than three minutes."}
        restore_values: {type: boolean, description: "A target whose ruleset redacts gets a placeholder for each value instead of a mark, and the values are restored in its answers and questions."}
        redact: {type: string, description: The ruleset that redacts what is sent to another organisation; empty or absent if there is none.}
        created_at: {$ref: "../common.yaml#/components/schemas/Time"}
        updated_at: {$ref: "../common.yaml#/components/schemas/Time"}
        managed_by: {type: string, description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together."}
    RoutePutRequest:
      type: object
      required: [route]
      properties:
        route:
          type: object
          required: [targets]
          properties:
            route_id: {type: string, description: "May be left out; else it is the one in the path."}
            tenant_id: {type: string, description: "May be left out; else it is the caller's own."}
            match: {$ref: "#/components/schemas/RouteMatch"}
            targets:
              type: array
              minItems: 1
              maxItems: 16
              description: Where runs go.
              items:
                type: object
                description: A node, an organisation, a node of an organisation (both members), or this cluster. No two targets are the same. Without `max_data_classification`, a new target in another organisation gets `internal`.
                properties:
                  stack_id: {type: string, description: "`NODE`, or `ORG/NODE`, which also sets `organization`."}
                  organization: {$ref: "../common.yaml#/components/schemas/Name"}
                  local: {type: boolean, description: The target is this cluster.}
                  weight: {type: integer, minimum: 0, maximum: 1000, default: 1, description: The target's share of the runs. A target of weight 0 is only a fallback.}
                  terms: {$ref: "../common.yaml#/components/schemas/Terms"}
                  announced: {$ref: "#/components/schemas/AnnouncedTerms"}
                  redact: {type: string, description: Replaces the route's ruleset for this target; the empty string is none.}
                  max_data_classification: {$ref: "../common.yaml#/components/schemas/DataClassification"}
                  seller_tenant_id: {type: string, description: The tenant of this cluster whose offer the target uses.}
                  pinned: {$ref: "#/components/schemas/OfferDetails"}
                  tool_id: {type: string, description: The tool that has the pinned details.}
                  binds_schema: {type: boolean, description: The pinned output schema is a term of all runs. A put keeps it. It needs store version 23.}
            lost_after_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, default: 0, description: "How long a peer may be silent before its runs fail: 1000 and more, or 0 to wait for their deadlines."}
            max_hold_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "How long a run is held while no target is reachable: 1000 and more, or 0 to wait for its deadline."}
            require_receipts: {type: boolean, description: Priced runs go only to peers with the feature `receipts`.}
            no_client_tools: {type: boolean, description: "Runs leave without the client's tools, and without earlier calls and results of these tools. Local targets still get them. Omitted, it keeps its stored value, and becomes `true` with the route's first target in another organisation. While it is `false`, a put that adds another organisation must name it."}
            adopt_timeout: {type: boolean, description: "A run without `timeout_ms` gets the time limit of its executor's agent, if that is longer than three minutes. Omitted, it keeps its stored value, and becomes `true` with the route's first peer."}
            restore_values: {type: boolean, description: "A target whose ruleset redacts gets a placeholder for each value instead of a mark, and the values are restored in its answers and questions. Omitted, it keeps its stored value, and becomes `true` with the route's first target in another organisation."}
            on_failure: {type: string, enum: [none, avoid, replace], description: "With `avoid`, a target that fails runs is ranked after the others. `replace` also replaces a forwarded run that fails there, and needs `repeatable` in all accepted terms. Omitted, it keeps its stored value, and is `avoid` for a new route."}
            slow_after_ms: {type: integer, format: int64, minimum: 0, maximum: 86400000, description: "With `on_failure`: the time after which a run counts as a failure of its target, 100 and more, or 0 for no limit. Omitted, it keeps its stored value."}
            sticky: {type: string, enum: [principal, session, user], description: "Which runs stay with one target. Omitted, it keeps its stored value, and is `session` for a new route."}
            on_lost: {type: string, enum: [fail, replace], default: fail, description: "With `replace`, a run whose peer is lost is replaced by a new run at the next target, so its work may be done twice. It needs `lost_after_ms`, and `repeatable` in all accepted terms."}
            redact: {type: string, description: "The id of a ruleset of the tenant, that redacts what is sent to another organisation, or empty for none. Omitted, it keeps its stored value, and a new target in another organisation gets the ruleset of the other peers, or else `pol_default`."}
            managed_by: {type: string, pattern: "^[A-Za-z0-9._-]{0,128}$", description: "The name of the set that this object belongs to. A set is a group of objects that `agentos apply --set NAME` manages together. If a put omits this field, the stored name is kept. The value `none` removes the object from its set."}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
        planned: {$ref: "../common.yaml#/components/schemas/Planned"}
    RouteAnswer:
      type: object
      required: [route, tenant_id, correlation_id]
      properties:
        route: {$ref: "#/components/schemas/Route"}
        warnings: {type: array, items: {type: string}, description: "Overlaps with other routes, rulesets that redact nothing, and probable mistakes in the targets."}
        non_redacting_rulesets: {$ref: "../common.yaml#/components/schemas/NonRedactingRulesets"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    RoutesAnswer:
      type: object
      required: [routes, next_cursor, tenant_id, correlation_id]
      properties:
        routes: {type: array, items: {$ref: "#/components/schemas/Route"}}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        warnings: {type: array, items: {type: string}, description: "Overlaps of the listed routes, and rulesets that redact nothing."}
        non_redacting_rulesets: {$ref: "../common.yaml#/components/schemas/NonRedactingRulesets"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    ExplainRequest:
      type: object
      required: [run_request]
      properties:
        run_request:
          type: object
          description: A run as it would be asked for; what does not bear on the place is ignored.
          required: [agent_id]
          properties:
            agent_id: {$ref: "../common.yaml#/components/schemas/Name"}
            input:
              type: object
              properties:
                type: {type: string, enum: [text], default: text}
                text: {type: string, maxLength: 262144}
            context: {$ref: "#/components/schemas/RunContext"}
            run_options:
              type: object
              properties:
                max_hops: {type: integer, minimum: 0, maximum: 3}
                max_cost_usd: {type: number, minimum: 0, maximum: 1000000}
                max_tokens: {type: integer, format: int64, minimum: 0, maximum: 1000000000000}
            policy_context: {$ref: "#/components/schemas/TighterPolicy"}
        called_for: {type: string, description: "A paired organisation: explain a run that an agent calls while it works for that one."}
        target_selector: {$ref: "#/components/schemas/TargetSelector"}
        auth: {$ref: "../common.yaml#/components/schemas/ClaimedAuth"}
        tenant_id: {$ref: "../common.yaml#/components/schemas/ClaimedTenantId"}
        correlation_id: {$ref: "../common.yaml#/components/schemas/WantedCorrelationId"}
        traceparent: {$ref: "../common.yaml#/components/schemas/WantedTraceparent"}
    Candidate:
      type: object
      required: [stack_id, organization, chosen, reasons]
      properties:
        stack_id: {type: string, description: Empty for a place that nobody here knows.}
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
    ExplainAnswer:
      type: object
      required: [decision, candidates, tenant_id, correlation_id]
      properties:
        decision:
          type: object
          required: [target, route_id]
          properties:
            target: {type: string, nullable: true, description: The node's stack id; null is nowhere.}
            route_id: {type: string, nullable: true, description: The route that decided; null when none matches.}
        redact: {type: string, description: The ruleset that would redact what is sent to another organisation; absent if none.}
        on_lost: {type: string, enum: [replace], description: "Present if the run would be replaced when its peer is lost, so that its work may be done twice."}
        on_failure: {type: string, enum: [replace], description: "Present if the run would be replaced when it fails at its peer, so that its work may be done twice."}
        shares:
          type: array
          description: Present if such a run is drawn by its own id, and more than one target may get it. `decision` is then only one of the possible results.
          items:
            type: object
            required: [target, share]
            properties:
              target: {type: string, description: "`local`, `ORG`, `NODE` or `ORG/NODE`, as the route names it."}
              share: {type: number, minimum: 0, maximum: 1}
        candidates: {type: array, items: {$ref: "#/components/schemas/Candidate"}}
        warnings: {type: array, items: {type: string}, description: "Present if the ruleset in `redact` redacts nothing."}
        non_redacting_rulesets: {$ref: "../common.yaml#/components/schemas/NonRedactingRulesets"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}

    # Receipts.
    SignedReceipt:
      type: object
      description: A receipt. Its readable members and its signatures repeat what the proof proves.
      required: [receipt, signatures, proof]
      properties:
        receipt: {$ref: "#/components/schemas/ReceiptSummary"}
        signatures:
          type: array
          items:
            type: object
            required: [trust_domain, kid, alg, sig]
            properties:
              trust_domain: {type: string}
              kid: {type: string}
              alg: {type: string}
              sig: {type: string}
        proof: {$ref: "../common.yaml#/components/schemas/ReceiptProof"}
    ReceiptSummary:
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
        state: {type: string, enum: [agreed, disputed, unsettled, void, missing], description: It is unsettled until the origin has countersigned. Only a line without a receipt can be missing.}
        dispute: {type: string, description: Why the origin disputes the line.}
        single_signer: {type: boolean, description: The seller's organisation has made both signatures.}
        adjusted: {type: boolean, description: The cost is what both sides have agreed on after a dispute or a credit.}
        prev: {type: string, description: Not sent. The head in the proof has the hash of the page before.}
    Adjustment:
      type: object
      description: The place of a disputed line in its ledger, and the amount that ends the dispute.
      required: [page, position, amount]
      properties:
        page: {type: integer, format: int64}
        position: {type: integer}
        amount: {$ref: "#/components/schemas/NanoDollars"}
    AdjustmentRequest:
      type: object
      required: [ledger_id, page, position, amount]
      properties:
        ledger_id: {$ref: "../common.yaml#/components/schemas/Name"}
        page: {type: integer, format: int64, minimum: 1}
        position: {type: integer, minimum: 0, maximum: 999}
        amount: {type: string, pattern: "^[0-9]{1,16}$", description: "In nano-dollars, at most 10¹⁵."}
    AdjustmentAnswer:
      type: object
      required: [adjustment, tenant_id, correlation_id]
      properties:
        adjustment: {$ref: "#/components/schemas/Adjustment"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    NanoDollars: {type: string, pattern: "^(0|[1-9][0-9]{0,18})$"}
    SignedPage:
      type: object
      required: [head, lines, sums, signature]
      properties:
        head: {type: string}
        lines: {type: array, minItems: 1, maxItems: 1000, items: {type: string}}
        sums: {type: string}
        signature: {$ref: "../common.yaml#/components/schemas/PageSignature"}
        countersignature: {$ref: "../common.yaml#/components/schemas/PageCountersignature"}
    PagesAnswer:
      type: object
      required: [pages, signers, tenant_id, correlation_id]
      properties:
        pages: {type: array, items: {$ref: "#/components/schemas/SignedPage"}}
        signers: {type: array, items: {$ref: "../common.yaml#/components/schemas/PageSigner"}}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    StatementMonth: {type: string, pattern: "^[0-9]{4}-(0[1-9]|1[0-2])$", description: A month in UTC.}
    StatementParty:
      type: object
      required: [organization, trust_domain, cluster_id]
      properties:
        organization: {type: string}
        trust_domain: {type: string}
        tenant_id: {type: string, description: Set if both parties are tenants of one cluster.}
        cluster_id: {type: string}
    StatementTotal:
      type: object
      required: [runs, input_tokens, output_tokens, amount]
      properties:
        runs: {type: integer, format: int64, minimum: 0}
        input_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens: {type: integer, format: int64, minimum: 0}
        amount: {$ref: "#/components/schemas/NanoDollars"}
    StatementRow:
      type: object
      description: A row of an earlier month than the statement's is a correction. The amount of a `credited` row is owed to the buyer.
      required: [state, month, origin_tenant, executor_tenant, agent_id, runs, input_tokens, output_tokens, amount]
      properties:
        state: {type: string, enum: [agreed, disputed, missing, unsettled, void, credited]}
        month: {$ref: "#/components/schemas/StatementMonth"}
        origin_tenant: {type: string}
        executor_tenant: {type: string}
        agent_id: {type: string, description: Empty in a row that adds up the groups beyond the first 1000.}
        terms:
          type: object
          description: Absent for free runs.
          required: [per_run, per_million_input, per_million_output, cap]
          properties:
            per_run: {$ref: "#/components/schemas/NanoDollars"}
            per_million_input: {$ref: "#/components/schemas/NanoDollars"}
            per_million_output: {$ref: "#/components/schemas/NanoDollars"}
            cap: {$ref: "#/components/schemas/NanoDollars"}
        basis: {type: string, enum: [without_fee, capped, adjustment], description: "Why the terms are not the offer's, but the prices that were applied."}
        runs: {type: integer, format: int64, minimum: 1}
        input_tokens: {type: integer, format: int64, minimum: 0}
        output_tokens: {type: integer, format: int64, minimum: 0}
        amount: {$ref: "#/components/schemas/NanoDollars"}
    Statement:
      type: object
      description: What both sides sign.
      required: [ledger, origin, executor, month, first_page, last_page, previous_statement, countersigned, rows]
      properties:
        ledger: {type: string}
        origin: {$ref: "#/components/schemas/StatementParty"}
        executor: {$ref: "#/components/schemas/StatementParty"}
        month: {$ref: "#/components/schemas/StatementMonth"}
        first_page: {type: integer, format: int64, minimum: 1}
        last_page: {type: integer, format: int64, minimum: 0}
        previous_statement: {type: integer, format: int64, minimum: 0}
        countersigned: {type: integer, format: int64, minimum: 0}
        rows: {type: array, items: {$ref: "#/components/schemas/StatementRow"}}
    StatementsAnswer:
      type: object
      required: [month, statements, tenant_id, correlation_id]
      properties:
        warnings: {type: array, items: {type: string}, description: Sellers whose priced runs get no receipts.}
        month: {$ref: "#/components/schemas/StatementMonth"}
        statements:
          type: array
          items:
            type: object
            required: [peering_id, role, state, sha256, totals, problems, statement]
            properties:
              peering_id: {type: string}
              role: {type: string, enum: [origin, executor], description: This cluster's side of the ledger.}
              state: {type: string, enum: [provisional, unsettled, agreed, disputed]}
              sha256: {$ref: "../common.yaml#/components/schemas/SHA256"}
              totals:
                type: object
                required: [agreed, disputed, missing, unsettled]
                properties:
                  agreed: {$ref: "#/components/schemas/StatementTotal"}
                  disputed: {$ref: "#/components/schemas/StatementTotal"}
                  missing: {$ref: "#/components/schemas/StatementTotal"}
                  unsettled: {$ref: "#/components/schemas/StatementTotal"}
                  void: {$ref: "#/components/schemas/StatementTotal"}
                  credited: {$ref: "#/components/schemas/StatementTotal"}
              single_signer: {type: boolean, description: The seller's organisation has made both signatures.}
              problems: {type: array, items: {type: string}, description: What is wrong with the ledger now.}
              statement: {$ref: "#/components/schemas/Statement"}
              proposals:
                type: array
                description: This side's adjustments in the ledger that wait for the partner, of any month.
                items:
                  type: object
                  required: [page, position, amount, run_id, expires_at]
                  properties:
                    page: {type: integer, format: int64}
                    position: {type: integer}
                    amount: {$ref: "#/components/schemas/NanoDollars"}
                    run_id: {type: string}
                    expires_at: {$ref: "../common.yaml#/components/schemas/Time"}
        manifest:
          type: object
          description: The file manifest.json of an export, signed by the node that responds.
          required: [manifest, signature, signer]
          properties:
            manifest: {type: string}
            signature: {$ref: "../common.yaml#/components/schemas/PageSignature"}
            signer: {$ref: "../common.yaml#/components/schemas/PageSigner"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}
    ReceiptsAnswer:
      type: object
      required: [receipts, next_cursor, tenant_id, correlation_id]
      properties:
        receipts: {type: array, items: {$ref: "#/components/schemas/SignedReceipt"}}
        unsigned_lines:
          type: array
          description: This side's own lines that are on no page. They count towards the limit.
          items: {$ref: "#/components/schemas/ReceiptSummary"}
        next_cursor: {$ref: "../common.yaml#/components/schemas/NextCursor"}
        correlation_id: {type: string}
        tenant_id: {$ref: "../common.yaml#/components/schemas/Name"}

    # A new member of the cluster.
    ClusterJoinRequest:
      type: object
      required: [public_key, member]
      description: With either `token` or `secret`.
      properties:
        token: {type: string, description: The join token's text; a secret.}
        secret: {$ref: "#/components/schemas/JoinSecretProof"}
        public_key: {type: string, description: "The node's own ECDSA P-256 key, PKIX in PEM."}
        hosts:
          type: array
          x-agentos-empty: omitted
          maxItems: 16
          items: {type: string}
          description: Host names and addresses for the certificate.
        member:
          type: object
          description: What the node says of itself.
          required: [stack_id, server_id, cluster_addr]
          properties:
            stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
            server_id: {$ref: "../common.yaml#/components/schemas/Name"}
            region: {type: string}
            version: {type: string}
            git_sha: {type: string}
            built_at: {type: string, description: "The time of the binary's commit."}
            store_version: {type: integer, description: "The highest version of the store that its binary reads; one below the cluster's is refused with 409."}
            cluster_addr: {type: string, minLength: 1, maxLength: 512, description: "HOST:PORT of its cluster listener."}
            gossip_addr: {type: string}
            api_url: {type: string}
            federation_url: {type: string}
    ClusterJoinAnswer:
      type: object
      required: [certificate, ca_bundle, cluster_id, organization, trust_domain, gossip_keys, servers, gossip_seeds, correlation_id]
      properties:
        certificate: {type: string, description: PEM.}
        ca_bundle: {type: string, description: PEM.}
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {type: string}
        trust_domain: {type: string}
        gossip_keys: {type: array, items: {type: string, format: byte}, description: Secrets.}
        servers: {type: array, items: {type: string}, description: "HOST:PORT of the members' cluster listeners."}
        gossip_seeds: {type: array, items: {type: string}, description: "HOST:PORT of the members' gossip."}
        drill:
          type: object
          description: Present if the cluster is a drill.
          required: [allow]
          properties:
            allow: {type: array, items: {type: string}, description: "What the drill may use."}
            original_addrs: {type: array, items: {type: string}, description: "HOST:PORT of the copied cluster's members."}
        seal_key: {type: string, format: byte, description: "A secret, and not sent in prod."}
        proof: {type: string, pattern: "^[0-9a-f]{64}$", description: "For a node that joins with a secret: the member's own proof."}
        correlation_id: {type: string}
    JoinSecretProof:
      type: object
      required: [secret_id, proof]
      properties:
        secret_id: {$ref: "../common.yaml#/components/schemas/Name"}
        proof: {type: string, description: "HMAC-SHA-256 in hex, valid on this TLS connection only; the appendix says over what."}
    ClusterSetupRequest:
      type: object
      required: [token_id, proof]
      properties:
        token_id: {$ref: "../common.yaml#/components/schemas/Name"}
        proof: {type: string, description: "HMAC-SHA-256 in hex, valid on this TLS connection only; the appendix says over what."}
        received: {type: boolean, default: false, description: "The caller has saved the files, which ends the token."}
    ClusterSetupAnswer:
      type: object
      required: [proof, correlation_id]
      properties:
        join_secret: {type: string, description: "A join secret for the new node alone. Absent with `received`."}
        files: {type: string, description: "The encrypted settings and files, in base64. Absent with `received`."}
        proof: {type: string, pattern: "^[0-9a-f]{64}$"}
        correlation_id: {type: string}
    ClusterInitRequest:
      type: object
      required: [secret]
      properties:
        secret: {$ref: "#/components/schemas/JoinSecretProof"}
        addresses:
          type: array
          x-agentos-empty: omitted
          maxItems: 64
          items: {type: string}
          description: "HOST:PORT of cluster listeners that must not belong to a cluster."
        without:
          type: array
          x-agentos-empty: omitted
          maxItems: 64
          items: {type: string}
          description: Those of them that need not answer.
        received: {type: boolean, default: false, description: The answer has arrived; nobody else gets the key.}
    ClusterInitAnswer:
      type: object
      required: [cluster_id, organization, stack_id, ca_fingerprint, proof, correlation_id]
      properties:
        cluster_id: {$ref: "../common.yaml#/components/schemas/Name"}
        organization: {type: string}
        stack_id: {$ref: "../common.yaml#/components/schemas/Name"}
        ca_fingerprint: {type: string, pattern: "^[0-9a-f]{64}$"}
        admin_key: {type: string, description: "The first platform administrator's key, a secret. Absent when it is no longer at the node, and with `received`."}
        proof: {type: string, pattern: "^[0-9a-f]{64}$"}
        correlation_id: {type: string}
