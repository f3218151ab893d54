tool:
  tool_id: tool.order
  kind: http
  description: Looks up an order by its number.
  input_schema: {type: object, required: [order], properties: {order: {type: integer}}}
  idempotent: true
  config: {url: "http://127.0.0.1:3002/order"}
---
tool:
  tool_id: tool.refund
  kind: http
  description: Refunds an order.
  input_schema: {type: object, required: [order], properties: {order: {type: integer}}}
  approval: always
  config:
    url: http://127.0.0.1:3002/refund
    signing_secret: {from_env: SHOP_SECRET}
