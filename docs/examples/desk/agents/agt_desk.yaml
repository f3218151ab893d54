agent:
  agent_id: agt_desk
  name: Support desk
  instructions: {from_file: agt_desk.txt}
  model_ref: tier:fast
  policy_id: pol_desk
  tool_ids: [tool.order, tool.refund, tool.kv.put, tool.kv.get]
  memory_owner: user
  pin_runs: true
