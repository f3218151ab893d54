package models

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func policyCommand(a *cli.App) *cobra.Command {
	rulesets := cli.Resource[client.Ruleset]{
		Noun: "ruleset", Argument: "one ruleset id",
		ReadRole: cli.RoleTenantAdmin, WriteRole: cli.RoleTenantAdmin, Rows: rulesetRows,
		Managed: (*client.Client).GetRuleset,
	}
	list := cli.Listing[client.Ruleset]{
		Role: cli.RoleTenantAdmin, Plural: "rulesets", From: (*client.Client).Rulesets,
		Heads:  []string{"ruleset", "redacts", "custom", "denies", "updated"},
		Layout: cli.Layout{Below: []string{"redacts"}},
		Row:    func(t *cli.Table, v client.Ruleset) { t.Row(v.ID, v.Redact, len(v.Custom), len(v.Deny), v.UpdatedAt) },
	}
	return cli.Group(
		&cobra.Command{
			Use:     "rulesets",
			Short:   "Check a text against policy; list, show, put and delete rulesets",
			Example: "  agentos rulesets check --text \"write to ann@example.com\"\n  agentos rulesets put pol_mine --file policy.yaml",
		},
		policyCheckCommand(a),
		list.Command(a, &cobra.Command{Use: "list", Short: "List rulesets", Example: "  agentos rulesets list"}),
		rulesets.Get(a, &cobra.Command{Use: "get RULESET", Short: "Show one ruleset", Example: "  agentos rulesets get pol_default"}, (*client.Client).GetRuleset),
		rulesets.Put(a, &cobra.Command{
			Use: "put RULESET --file FILE", Short: "Create or replace a ruleset",
			Long: `Create or replace a ruleset, from a JSON or YAML file with its fields (redact, custom, deny, allow,
reversible, trust_own_servers, report_only, limits). They stand at the top level or under "ruleset", as "rulesets get
--output json" prints them. Unknown fields are rejected.

Without "redact", a new ruleset starts from pol_reversible, and a stored one keeps its list and its two switches.
"redact: []" hides no built-in type.`,
			Example: `  agentos rulesets put pol_mine --file policy.yaml
  echo '{"redact":["email","phone"],"deny":[{"name":"word","pattern":"(?i)secret project"}]}' | agentos rulesets put pol_mine --file -`,
		}, func(v *client.Ruleset) { v.ID, v.TenantID, v.ManagedBy = "", "", "" }, (*client.Client).PutRuleset),
		rulesets.Delete(a, &cobra.Command{Use: "delete RULESET", Short: "Delete one of the tenant's own rulesets", Example: "  agentos rulesets delete pol_mine"}, (*client.Client).DeleteRuleset),
	)
}

func rulesetRows(t *cli.Table, v *client.Ruleset) {
	t.Row("ruleset", v.ID)
	t.Row("redacts", strings.Join(v.Redact, ", "))
	for _, e := range v.Custom {
		t.Row("redacts "+e.Name, e.Pattern)
	}
	t.Row("not detected", cli.NotDetected+", unless a custom rule matches")
	for _, e := range v.Deny {
		t.Row("denies "+e.Name, e.Pattern)
	}
	for _, e := range v.Allow {
		t.Row("exception", cmp.Or(e.Text, e.Pattern))
	}
	if v.ReportOnly {
		t.Row("mode", "report only")
	} else if v.Reversible {
		t.Row("mode", "reversible")
		t.Row("trusts own servers", v.TrustOwnServers)
	}
	t.Row("updated", v.UpdatedAt)
}

func policyCheckCommand(a *cli.App) *cobra.Command {
	var text, ruleset, failOn string
	cmd := &cobra.Command{
		Use: "check --text TEXT", Short: "Show what policy would do to a text, without calling a model",
		Example: `  agentos rulesets check --text "write to ann@example.com"
  cat letter.txt | agentos rulesets check --ruleset pol_mine --text -`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if failOn != "" && failOn != "blocked" && failOn != "redacted" {
				return cli.UsageError("invalid --fail-on %q: must be blocked or redacted", failOn)
			}
			text, err := a.ReadTextFlag(cmd, text)
			if err != nil {
				return err
			}
			var result *client.PolicyResult
			err = cli.Fetch(a, cli.RoleUser, policyRows, func(c *cli.Conn) (_ *client.PolicyResult, err error) {
				result, err = c.CheckPolicy(cmd.Context(), text, ruleset)
				return result, err
			})
			if err == nil && failOn != "" && (result.Decision == "blocked" || result.Decision == failOn) {
				err = cli.Fail(cli.ExitForbidden, fmt.Errorf("rulesets check failed: the text would be %s", result.Decision), "")
			}
			return err
		},
	}
	cmd.Flags().StringVar(&text, "text", "", "text to check; - reads standard input")
	cmd.Flags().StringVar(&ruleset, "ruleset", "", "ruleset to apply; the tenant's own when left out")
	cmd.Flags().StringVar(&failOn, "fail-on", "",
		"blocked or redacted: exit with 4 for this decision or a stricter one, instead of 0")
	return cmd
}

func policyRows(t *cli.Table, p *client.PolicyResult) {
	t.Row("decision", p.Decision)
	for _, reason := range p.Reasons {
		t.Row("reason", reason)
	}
	for _, r := range p.Redactions {
		t.Row(r.Type, fmt.Sprintf("bytes %d to %d replaced with %s", r.Start, r.End, r.Replacement))
	}
}
