schedule:
  schedule_id: sch_morning
  cron: 0 8 * * 1-5
  timezone: Europe/Berlin
  run_request:
    agent_id: agt_desk
    input: {type: text, text: List the orders that are overdue.}
