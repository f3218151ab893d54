ruleset:
  policy_id: pol_desk
  redact: [email, phone]
  reversible: true
