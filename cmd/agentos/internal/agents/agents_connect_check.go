package agents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// checkedConnection is the JSON output of "agents connect --check".
type checkedConnection struct {
	Agent   json.RawMessage   `json:"agent"`
	Check   *client.ToolCheck `json:"check"`
	Command string            `json:"recommended_command"`
}

// check prints the connection, has the node try the agent, and prints the report. c's last response
// must have the agent. message is the user's own, or "".
func (n connection) check(a *cli.App, cmd *cobra.Command, c *cli.Conn, message string) (err error) {
	var result checkedConnection
	if a.Output == "json" {
		err = json.Unmarshal(c.Body(), &result)
	} else {
		err = n.print(a, cmd, c)
	}
	if err != nil {
		return err
	}

	messages := "up to five messages"
	if message != "" {
		messages += " and your own"
	}
	a.Say("checking %s with %s", n.agentID, messages)

	result.Check, err = c.CheckToolWith(cmd.Context(), n.tool.ID, client.ToolCheckOptions{Message: message})
	if err != nil {
		a.Say("%s is connected, but was not checked", n.agentID)
		return err
	}

	result.Check.Description = n.description // the agent may have its own
	result.Command = recommendedCommand(cmd, n.agentID, result.Check.Recommended)
	if a.Output == "json" {
		return a.PrintJSON(result)
	}

	_, err = io.WriteString(a.Out, result.text())
	return err
}

// text returns the report for people. Its last line is the command.
func (r *checkedConnection) text() string {
	var b strings.Builder
	row := func(label, text string) { // the indentation keeps an agent's lines apart from ours
		const width = 12
		indented := strings.ReplaceAll(cli.EscapeAnswer(strings.TrimSpace(text)), "\n", "\n  "+strings.Repeat(" ", width))
		fmt.Fprintf(&b, "  %-*s%s\n", width, label, indented)
	}

	b.WriteString("\nWhat buyers read in your offer\n")
	row("description", cmp.Or(r.Check.Description, "(none)"))

	for i, step := range r.Check.Steps {
		fmt.Fprintf(&b, "\nMessage %d: %s\n", i+1, cli.Escape(step.Title))
		row("buyer", step.Message)

		switch {
		case step.Error != nil && step.Error.ForBuyer != "":
			row("error", step.Error.Message)
			row("buyer reads", step.Error.ForBuyer+" (and pays for the run)")
		case step.Error != nil:
			row("error", step.Error.Message)
			row("buyer reads", "only that the run has failed, unless the offer shows the full journal")
		case step.Question != "":
			row("agent asks", step.Question)
		default:
			row("agent", cmp.Or(step.Answer, "(an empty answer)"))
		}
	}

	b.WriteString("\nFindings\n")
	for _, f := range r.Check.Findings {
		label := "seen"
		if f.Warning {
			label = "warning"
		}
		row(label, f.Message)
	}

	if len(r.Check.Steps) > 0 && r.Check.Steps[0].Error != nil {
		b.WriteString("\nThe agent has failed, and no option repairs that. Fix it, and check it again before you offer it.\n")
	}

	if len(r.Check.Recommended) == 0 {
		b.WriteString("\nThe check recommends no further option. The agent is connected as by this command:\n")
	} else {
		b.WriteString("\nThe check recommends that you connect the agent again with this command:\n")
	}
	return b.String() + r.Command + "\n"
}

// recommendedCommand returns the command line without the check, and with a flag for each setting.
func recommendedCommand(cmd *cobra.Command, agentID string, settings []string) string {
	var added []string
	for _, setting := range settings {
		added = append(added, strings.ReplaceAll(setting, "_", "-"))
	}

	omitted := append([]string{"check", "check-message", "output"}, added...)
	words := []string{"agentos", "agents", "connect", agentID}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(omitted, f.Name) {
			words = append(words, flagWords(f)...)
		}
	})
	for _, name := range added {
		words = append(words, "--"+name)
	}

	for i, word := range words {
		words[i] = cli.ShellQuote(word)
	}
	return strings.Join(words, " ")
}

// flagWords returns the arguments that give a flag its value.
func flagWords(f *pflag.Flag) (words []string) {
	name := "--" + f.Name
	if list, isList := f.Value.(pflag.SliceValue); isList {
		for _, value := range list.GetSlice() {
			words = append(words, name, value)
		}
		return words
	}

	switch value := f.Value.String(); {
	case f.Value.Type() != "bool":
		return []string{name, value}
	case value == "true":
		return []string{name}
	default:
		return []string{name + "=" + value}
	}
}
