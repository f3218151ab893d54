webhook:
  webhook_id: whk_shop
  url: http://127.0.0.1:3002/hook
  events: [agentos.run.completed, agentos.run.waiting]
  agent_ids: [agt_desk]
