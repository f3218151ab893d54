openapi: 3.0.3
info: {title: Shop, version: "1"}
servers:
  - url: https://shop.example.com/v1
paths:
  /customers/{customer-id}/orders:
    parameters:
      - {name: customer-id, in: path, required: true, schema: {type: string}}
    get:
      operationId: orders/list
      summary: Lists the orders of a café.
      tags: [read]
      parameters:
        - {name: "page[size]", in: query, schema: {type: integer, minimum: 0, exclusiveMinimum: true}}
        - {name: tag, in: query, schema: {type: array, items: {type: string}}}
        - {name: ids, in: query, explode: false, schema: {type: array, items: {type: string}}}
      responses:
        "200": {description: The orders.}
    post:
      operationId: orders/create
      description: |
        Creates an order.
        It is charged at once.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Order"}
      responses:
        "200": {description: The order.}
components:
  schemas:
    Order:
      type: object
      required: [item]
      example: {item: 1}
      properties:
        id: {type: string, readOnly: true}
        item: {type: integer, maximum: 9223372036854775807}
        example: {type: string, nullable: true}
        parts: {type: array, items: {$ref: "#/components/schemas/Order"}}
