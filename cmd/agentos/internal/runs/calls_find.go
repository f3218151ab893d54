package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/person"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// callIDHelp explains when the commands that resolve a call need its id.
const callIDHelp = `CALL can be left out if exactly one such call is waiting in the run and its child runs, and it is the
first. Otherwise the command shows what is waiting and asks for an id, because a later call may have replaced the one
that you saw.`

// optionalCall accepts n arguments, or one more: the id of the call.
func optionalCall(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		return cli.ExactArgs(min(max(len(args), n), n+1), what)(cmd, args)
	}
}

// findCall returns the run and the call that args name, RUN or RUN CALL. needs is approval or
// answer; command is the command line of the hints, with a %s for the run and one for the call.
func findCall(ctx context.Context, c *cli.Conn, args []string, needs, command string) (runID, callID string, err error) {
	if len(args) == 2 {
		return args[0], args[1], nil
	}
	if _, err := c.GetRun(ctx, args[0]); err != nil { // the list of an unknown run is merely empty
		return "", "", err
	}
	const shown = 10
	page, err := c.Calls(client.CallFilter{RunID: args[0], Needs: needs}).Page(ctx, "", shown)
	if err != nil {
		return "", "", err
	}
	var problem string
	switch calls := page.Items; {
	case len(calls) == 0:
		return "", "", cli.Fail(cli.ExitNotFound, fmt.Errorf("no tool call in this run is waiting for an %s from your organisation",
			needs),
			"agentos runs get "+args[0])
	case len(calls) > 1 || page.Next != "":
		problem = "multiple calls are waiting for an " + needs + "; specify a call id"
	case !calls[0].First:
		problem = "the pending call may have changed since you last saw it; review it and specify its call id"
	default:
		return calls[0].RunID, calls[0].ID, nil
	}
	for _, v := range page.Items {
		problem += fmt.Sprintf("\n%s %s\n  "+command,
			cli.Escape(toolName(v.ToolID)), terminal.Truncate(cli.Escape(cli.ReadableJSON(string(v.Input))), 200), cli.Escape(v.RunID), cli.Escape(v.ID))
	}
	return "", "", cli.Fail(cli.ExitUsage, errors.New(problem), "agentos calls list --run "+args[0])
}

// requester returns the organisation and the user for whom a call is made. Both are "" if the node
// doesn't report them.
func requester(c *client.OpenCall) (organization, user string) {
	by := c.RequestedBy
	if by == nil {
		return "", ""
	}

	user = person.Label(by.PrincipalID, by.PrincipalName)
	if by.UserID != "" && by.UserID != by.PrincipalID {
		user += " for " + by.UserID
	}
	return by.Organization, user
}

// childNeeds lists the approvals and answers that runs below a run wait for, with their commands.
func childNeeds(children []client.ChildRun) (needs []string) {
	for i := range children {
		child := &children[i]
		for _, c := range child.CallsForPeople() {
			text := need(c) + " for " + cli.Escape(toolName(c.ToolID)) + " of " + cli.Escape(child.AgentID)
			needs = append(needs, text+howToResolve(child.ID, c))
		}
		needs = append(needs, childNeeds(child.Children)...)
	}
	return needs
}

// looksLikeCallID reports whether an argument is probably the id of a call, and no answer.
func looksLikeCallID(arg string) bool {
	return strings.HasPrefix(arg, "tcall_") && !strings.ContainsAny(arg, " \n")
}
