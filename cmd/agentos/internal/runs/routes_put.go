package runs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// routeFlags are the flags of routes put.
type routeFlags struct {
	file, agent, tier, region, class string
	redact, onLost, maxClass         string
	onFailure, sticky                string
	labels, capabilities, to         []string
	weights                          []string
	lostAfter, maxHold, slowAfter    time.Duration
	requireReceipts, noClientTools   bool
	restoreValues, adoptTimeout      bool
}

func routesPutCommand(a *cli.App) *cobra.Command {
	var f routeFlags
	cmd := &cobra.Command{
		Use:   "put ROUTE (--to TARGET | --file FILE | --weight TARGET=WEIGHT | --on-failure ACTION)",
		Short: "Create or replace a route",
		Long: `Create or replace a route, from flags or from a JSON or YAML file with its fields (match, targets,
lost_after_ms, …). They stand at the top level or under "route", as "routes get --output json" prints them.

--to names a target and may be repeated: an organisation, "ORG/NODE", "node:NODE" or "local". Append "=WEIGHT" to set
its share of the runs (default 1). A target of weight 0 is only a fallback.

If the route has accepted an offer from a target for the same agent, it keeps that offer and its redaction. Without
--to, --ruleset and the flags that match runs, an existing route keeps everything that you don't name.

` + cli.RedactionHelp + `

If several routes match a run, only the winner's ruleset and class limit apply. A warning names the winner.

With --on-failure avoid, a target that fails three runs in a row gets only trials until one completes. With
--on-failure replace, a run that fails at a peer also starts again at the next target. --on-lost replace does that for
a run whose peer is lost. A replaced run's work may be done twice.

--on-failure implies --sticky session, unless --sticky is given or stored. One caller's runs then follow the weights,
and a conversation stays with its executor.`,
		Example: `  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex --ruleset pol_default
  agentos routes put rte_canary --agent agt_triage --to local=95 --to globex=5 --on-failure avoid --ruleset pol_default
  agentos routes put rte_canary --weight local=50 --weight globex=50
  agentos routes put rte_globex_agt_summarizer --on-failure replace --lost-after 30s --on-lost replace
  agentos routes put rte_eu --file route.yaml`,
		Args: cli.ExactArgs(1, "one route id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := routeOf(a, cmd, &f)
			if err != nil {
				return err
			}
			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				put, hadTargets, err := putRoute(cmd, c, args[0], v, &f)
				if err != nil {
					return err
				}
				if err := f.checkStored(&v, put); err != nil {
					return err
				}

				err = a.PrintResponse(c, func(t *cli.Table) { routeRows(t, put) })
				if err == nil {
					a.WarnOfApply(put.ID, put.ManagedBy)
				}
				if err == nil && hadTargets < 2 && len(f.to) >= 2 {
					a.SuggestOnFailure(put)
				}
				return err
			})
		},
	}
	flags := cmd.Flags()
	cli.DefinitionFlags(cmd, &f.file, "JSON or YAML file")
	flags.StringArrayVar(&f.to, "to", nil, "where runs go: ORG, ORG/NODE, node:NODE or local, with =WEIGHT; may be repeated")
	a.CompleteTargets(cmd, "to")
	flags.StringVar(&f.agent, "agent", "", "match runs of this agent")
	flags.StringArrayVar(&f.labels, "label", nil, "match runs with this label, KEY=VALUE; may be repeated")
	flags.StringVar(&f.tier, "tier", "", "match runs of this model tier")
	flags.StringVar(&f.region, "region", "", "match runs that are bound to this region")
	flags.StringVar(&f.class, "class", "", "match runs with data of this class")
	flags.StringArrayVar(&f.capabilities, "capability", nil, "capability that every target must have; may be repeated")
	flags.StringVar(&f.redact, "ruleset", "", "ruleset that redacts what is sent to another organisation, such as pol_default; none when left out")
	cli.AliasFlag(flags, "ruleset", "redact")
	flags.StringVar(&f.maxClass, "max-class", "", cli.MaxClassUsage)
	flags.BoolVar(&f.requireReceipts, "require-receipts", false, "send no priced run to a peer that issues no receipts")
	flags.BoolVar(&f.noClientTools, "no-client-tools", false, cli.NoClientToolsUsage)
	flags.BoolVar(&f.restoreValues, "restore-values", false, cli.RestoreValuesUsage)
	flags.BoolVar(&f.adoptTimeout, "adopt-timeout", false,
		"give runs without a timeout the time limit of the partner's agent; an existing route keeps its setting when left out")
	flags.DurationVar(&f.lostAfter, "lost-after", 0, "how long a peer may be unreachable before its runs fail; 0 waits for each run's deadline")
	flags.DurationVar(&f.maxHold, "max-hold", 0,
		"how long a run that no peer has accepted waits while no target is reachable, 1s to 24h; 0 waits for its deadline")
	flags.StringVar(&f.onLost, "on-lost", "", "what happens to a run whose peer is lost: fail (the default) or replace")
	flags.StringArrayVar(&f.weights, "weight", nil, "new weight of one of the route's targets, TARGET=WEIGHT; may be repeated")
	flags.StringVar(&f.onFailure, "on-failure", "", cli.OnFailureUsage)
	flags.DurationVar(&f.slowAfter, "slow-after", 0,
		"with --on-failure: how long a run may take before it counts as a failure of its target; 0 turns that off")
	flags.StringVar(&f.sticky, "sticky", "",
		"which runs stay with one target: session, user or principal; an existing route keeps its setting when left out")
	return cmd
}

// checkStored returns an error if a node of an earlier release has dropped a setting of the route that was asked for.
func (f *routeFlags) checkStored(asked, stored *client.Route) error {
	unlimited := func(t client.RouteTarget) bool { return !t.Local && t.MaxDataClassification == "" }
	splits := asked.Sticky != "" && asked.Sticky != "principal"
	slow := asked.SlowAfterMS != nil && *asked.SlowAfterMS > 0

	switch {
	case f.maxClass != "" && slices.ContainsFunc(stored.Targets, unlimited):
		return cli.ErrNoMaxClass
	case asked.RequireReceipts && !stored.RequireReceipts:
		return cli.ErrNoRequiredReceipts
	case asked.NoClientTools && !stored.NoClientTools:
		return cli.ErrClientToolsSent
	case asked.RestoreValues && !stored.RestoreValues:
		return cli.ErrValuesNotRestored
	case asked.AdoptTimeout && !stored.AdoptTimeout:
		return errors.New("the route was saved, but --adopt-timeout was ignored; upgrade the node, and retry")
	case cli.IgnoredOnFailure(asked.OnFailure, stored), splits && stored.Sticky == "", slow && stored.SlowAfterMS == nil:
		return cli.ErrNoFailover
	}
	return nil
}

// routeOf returns the route that the flags or the file describe.
func routeOf(a *cli.App, cmd *cobra.Command, f *routeFlags) (client.Route, error) {
	var v client.Route
	if f.file != "" {
		for _, name := range []string{
			"to", "agent", "label", "tier", "region", "class", "capability", "lost-after", "on-lost", "ruleset", "max-class",
			"require-receipts", "max-hold", "no-client-tools", "restore-values", "adopt-timeout", "weight", "on-failure",
			"slow-after", "sticky",
		} {
			if cmd.Flags().Changed(name) {
				return v, cli.UsageError("%s: --file can't be used with --%s; set the value in the file",
					cmd.CommandPath(), name)
			}
		}
		err := a.ReadDefinition(cmd, f.file, "route", &v)
		v.ID, v.TenantID, v.ManagedBy = "", "", "" // given by the argument, the key and apply
		return v, err
	}
	if err := cli.RequireAgentIDs("--agent", f.agent); err != nil {
		return v, cli.WithHint(err, "name the agent by its id, and its organisation with --to")
	}
	matching := []string{"agent", "label", "tier", "region", "class", "capability", "ruleset"}
	changed := cmd.Flags().Changed
	partial := []string{
		"lost-after", "on-lost", "max-class", "require-receipts", "max-hold", "no-client-tools", "restore-values", "adopt-timeout",
		"weight", "on-failure", "slow-after", "sticky",
	}
	if len(f.to) > 0 && len(f.weights) > 0 {
		return v, cli.UsageError("%s: --weight can't be used with --to; append =WEIGHT to each --to", cmd.CommandPath())
	}
	if len(f.to) == 0 && (!slices.ContainsFunc(partial, changed) || slices.ContainsFunc(matching, changed)) {
		return v, cli.UsageError("%s requires --to or --file", cmd.CommandPath())
	}
	if f.maxHold != 0 && f.maxHold < time.Second {
		return v, cli.UsageError("invalid --max-hold %v: must be at least 1s, or 0 to wait for the deadline", f.maxHold)
	}
	if f.slowAfter != 0 && f.slowAfter < 100*time.Millisecond {
		return v, cli.UsageError("invalid --slow-after %v: must be at least 100ms, or 0 for no limit", f.slowAfter)
	}
	labels, err := labelFlags(f.labels)
	if err != nil {
		return v, err
	}
	v.Match = client.RouteMatch{
		AgentID: f.agent, Labels: labels, ModelTier: f.tier, Region: f.region, DataClassification: f.class, RequiredCapabilities: f.capabilities,
	}
	v.LostAfterMS = f.lostAfter.Milliseconds()
	v.MaxHoldMS = f.maxHold.Milliseconds()
	v.NoClientTools = f.noClientTools
	v.RestoreValues = f.restoreValues
	v.AdoptTimeout = f.adoptTimeout
	v.Redact, v.OnLost, v.RequireReceipts = f.redact, f.onLost, f.requireReceipts
	v.OnFailure = f.onFailure
	v.Sticky = f.sticky
	if changed("slow-after") {
		v.SlowAfterMS = new(f.slowAfter.Milliseconds())
	}
	for _, text := range f.to {
		t, err := targetFlag("--to", text)
		if err != nil {
			return v, err
		}
		v.Targets = append(v.Targets, t)
	}
	f.limit(v.Targets)
	return v, nil
}

// limit applies --max-class to the targets that may be in another cluster.
func (f *routeFlags) limit(targets []client.RouteTarget) {
	for i := range targets {
		if f.maxClass != "" && !targets[i].Local {
			targets[i].MaxDataClassification = f.maxClass
		}
	}
}

// targetFlag parses a target: ORG, ORG/NODE, node:NODE or local, with =WEIGHT.
func targetFlag(flag, text string) (t client.RouteTarget, err error) {
	name, share, weighted := strings.Cut(text, "=")
	if weighted {
		weight := 0
		if _, err := fmt.Sscanf(share, "%d", &weight); err != nil || fmt.Sprint(weight) != share {
			return t, cli.UsageError("invalid %s %q: the weight %q must be an integer", flag, text, share)
		}
		t.Weight = &weight
	}
	stack, node := strings.CutPrefix(name, "node:")
	owner, owned, qualified := strings.Cut(stack, "/")
	switch {
	case owner == "" || qualified && owned == "":
		return t, cli.UsageError("invalid %s %q: must be ORG, ORG/NODE, node:NODE or local", flag, text)
	case qualified:
		t.Organization, t.StackID = owner, owned
	case node:
		t.StackID = stack
	case name == "local":
		t.Local = true
	default:
		t.Organization = name
	}
	return t, nil
}

// putRoute stores the route that the flags describe, and returns how many targets the stored one had.
func putRoute(
	cmd *cobra.Command, c *cli.Conn, routeID string, v client.Route, f *routeFlags,
) (put *client.Route, hadTargets int, err error) {
	weighted, err := weightFlags(f.weights)
	if err != nil {
		return nil, 0, err
	}

	var stored *client.Route
	if f.file == "" {
		stored, err = c.GetRoute(cmd.Context(), routeID)
	}

	isNew := fault.Is(err, fault.NotFound) && len(f.to) > 0
	if f.file != "" || isNew {
		put, err = c.PutRoute(cmd.Context(), routeID, v)
		return put, 0, err
	}
	if err != nil {
		return nil, 0, err
	}

	if err := setWeights(stored, weighted); err != nil {
		return nil, 0, err
	}

	put, err = replaceRoute(cmd, c, v, stored, f)
	return put, len(stored.Targets), err
}

// replaceRoute puts v in the place of a stored route. What "offers use" has written into that is kept,
// and the put fails if somebody else changes the route in between.
func replaceRoute(cmd *cobra.Command, c *cli.Conn, v client.Route, stored *client.Route, f *routeFlags) (*client.Route, error) {
	routeID := stored.ID
	changed := cmd.Flags().Changed
	if changed("require-receipts") {
		stored.RequireReceipts = v.RequireReceipts
	}
	v.RequireReceipts = stored.RequireReceipts

	if changed("no-client-tools") {
		stored.NoClientTools = v.NoClientTools
	}
	v.NoClientTools = stored.NoClientTools

	if changed("restore-values") {
		stored.RestoreValues = v.RestoreValues
	}
	v.RestoreValues = stored.RestoreValues

	if changed("adopt-timeout") {
		stored.AdoptTimeout = v.AdoptTimeout
	}
	v.AdoptTimeout = stored.AdoptTimeout

	switch {
	case len(f.to) == 0:
		if changed("lost-after") {
			stored.LostAfterMS = v.LostAfterMS
		}
		if changed("max-hold") {
			stored.MaxHoldMS = v.MaxHoldMS
		}
		if changed("on-lost") {
			stored.OnLost = v.OnLost
		}

		// The node keeps those of these that are omitted.
		stored.OnFailure = v.OnFailure
		stored.SlowAfterMS = v.SlowAfterMS
		stored.Sticky = v.Sticky

		v = *stored
		f.limit(v.Targets)
	case !keepTerms(&v, stored):
		return c.PutRoute(cmd.Context(), routeID, v)
	case !changed("ruleset"):
		v.Redact = stored.Redact
		for i := range v.Targets {
			if own := stored.RedactionFor(v.Targets[i].Organization); own != v.Redact && v.Targets[i].Organization != "" {
				v.Targets[i].Redact = &own
			}
		}
	}
	return c.With(client.Call{IfMatch: c.ETag()}).PutRoute(cmd.Context(), routeID, v)
}

// keepTerms gives the targets of v the offers that stored has accepted from their organisations for the
// same agent, and reports whether there were any.
func keepTerms(v, stored *client.Route) (kept bool) {
	if v.Match.AgentID != stored.Match.AgentID {
		return false
	}
	for i := range v.Targets {
		t := &v.Targets[i]
		j := slices.IndexFunc(stored.Targets, func(s client.RouteTarget) bool {
			return s.Terms != nil && s.Organization == t.Organization
		})
		if j >= 0 {
			s := &stored.Targets[j]
			t.Terms, t.Announced, t.Pinned, t.ToolID, kept = s.Terms, s.Announced, s.Pinned, s.ToolID, true
			t.SellerTenantID = s.SellerTenantID
		}
	}
	return kept
}
