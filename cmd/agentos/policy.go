package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) policyCommand() *cobra.Command {
	rulesets := resource[client.Ruleset]{noun: "ruleset", id: "one ruleset id", read: roleTenantAdmin, write: roleTenantAdmin, print: rulesetRows}
	list := listing[client.Ruleset]{
		role: roleTenantAdmin, plural: "rulesets", from: (*client.Client).Rulesets,
		heads:  []string{"ruleset", "redacts", "custom", "denies", "updated"},
		narrow: narrow{below: []string{"redacts"}},
		row:    func(t *table, v client.Ruleset) { t.row(v.ID, v.Redact, len(v.Custom), len(v.Deny), v.UpdatedAt) },
	}
	return group(
		&cobra.Command{
			Use: "policy", Short: "Check a text against policy; list, show, put and delete rulesets",
			Example: "  agentos policy check --text \"write to ann@example.com\"\n  agentos policy put pol_mine --file policy.yaml",
		},
		a.policyCheckCommand(),
		list.command(a, &cobra.Command{Use: "list", Short: "List rulesets", Example: "  agentos policy list"}),
		rulesets.get(a, &cobra.Command{Use: "get RULESET", Short: "Show one ruleset", Example: "  agentos policy get pol_default"}, (*client.Client).GetRuleset),
		rulesets.put(a, &cobra.Command{
			Use: "put RULESET --file FILE", Short: "Create or replace a ruleset",
			Long: `Create or replace a ruleset, from a JSON or YAML file with its fields (redact, custom, deny, allow,
reversible, report_only, limits). They stand at the top level or under "ruleset", as "policy get --output json" prints
them. Unknown fields are rejected.`,
			Example: `  agentos policy put pol_mine --file policy.yaml
  echo '{"redact":["email","phone"],"deny":[{"name":"word","pattern":"(?i)secret project"}]}' | agentos policy put pol_mine --file -`,
		}, func(v *client.Ruleset) { v.ID, v.TenantID = "", "" }, (*client.Client).PutRuleset),
		rulesets.delete(a, &cobra.Command{Use: "delete RULESET", Short: "Delete one of the tenant's own rulesets", Example: "  agentos policy delete pol_mine"}, (*client.Client).DeleteRuleset),
	)
}

func rulesetRows(t *table, v *client.Ruleset) {
	t.row("ruleset", v.ID)
	t.row("redacts", strings.Join(v.Redact, ", "))
	for _, e := range v.Custom {
		t.row("redacts "+e.Name, e.Pattern)
	}
	for _, e := range v.Deny {
		t.row("denies "+e.Name, e.Pattern)
	}
	for _, e := range v.Allow {
		t.row("leaves alone", cmp.Or(e.Text, e.Pattern))
	}
	if v.ReportOnly {
		t.row("mode", "only reports")
	} else if v.Reversible {
		t.row("mode", "reversible")
	}
	t.row("updated", v.UpdatedAt)
}

func (a *app) policyCheckCommand() *cobra.Command {
	var text, ruleset string
	cmd := &cobra.Command{
		Use: "check --text TEXT", Short: "Show what policy would do to a text, without calling a model",
		Example: `  agentos policy check --text "write to ann@example.com"
  cat letter.txt | agentos policy check --ruleset pol_mine --text -`,
		Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := a.textFlag(cmd, text)
			if err != nil {
				return err
			}
			return a.with(roleUser, func(c *conn) error {
				p, err := c.CheckPolicy(cmd.Context(), text, ruleset)
				if err != nil {
					return err
				}
				return a.print(c, func(t *table) {
					t.row("decision", p.Decision)
					for _, reason := range p.Reasons {
						t.row("reason", reason)
					}
					for _, r := range p.Redactions {
						t.row(r.Type, fmt.Sprintf("bytes %d to %d become %s", r.Start, r.End, r.Replacement))
					}
				})
			})
		},
	}
	cmd.Flags().StringVar(&text, "text", "", "text to check; - reads standard input")
	cmd.Flags().StringVar(&ruleset, "ruleset", "", "ruleset to apply; the tenant's own when left out")
	return cmd
}
