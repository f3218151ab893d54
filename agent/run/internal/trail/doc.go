// Package trail writes the audit records of a run: its creation, each organisation that is offered its
// input and what became of that, each outside agent that it calls, and the refusals of policy and budgets.
//
// Every record is part of the command that makes the change. A relay sends nothing before that command has
// been committed, so the log names an organisation before that gets a byte.
//
// The record of the creation names the first target, so a run that stays there needs no other. Refusals are
// recorded only when the run moves on or ends, and only if they say something new. A run therefore has at
// most four records for each target and two for its end, however often busy targets are asked in turn.
package trail
