// Package ownership decides what a credential with the role tenant_member may reach: the agents that
// it lists, and the runs, files, conversations and stored responses that its principal has created.
// No function restricts what another role may read.
//
// Scopes can't express this, because runs:read covers all runs of a tenant. So each route of the API
// has a Rule, which the request pipeline passes to Guard.Check before the handler runs. The zero Rule
// refuses members: a new route is closed until somebody has decided what they must own. MCP, A2A and
// the console call those routes. Ids in a body go through the same Guard, and lists take the owner as
// a filter.
//
// The owner is the principal and not the key, so it survives rotation and signing in again.
package ownership
