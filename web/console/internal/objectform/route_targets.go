package objectform

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/routeedit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// These fields of a route's form are no part of its definition. SettleRoute acts on them.
const (
	newTarget      = "new_target"
	removedTargets = "removed_targets"
)

const fallbackHint = "A weight is a relative share of the runs. Enter 0 for a fallback, which gets a run only if the " +
	"other targets can’t take it."

// routeTargets returns the targets of a definition, as far as they can be read.
func routeTargets(definition json.RawMessage) (targets []client.RouteTarget) {
	_ = json.Unmarshal(form.Get(definition, "targets"), &targets) // the node refuses what doesn't fit
	return targets
}

// unnamed reports whether a target is the empty one of a new route.
func unnamed(target client.RouteTarget) bool {
	return !target.Local && target.Organization == "" && target.StackID == ""
}

func targetLabel(target client.RouteTarget) string {
	switch {
	case target.Local:
		return "this cluster"
	case unnamed(target):
		return "the target"
	}
	return cmp.Or(target.SellerTenantID, routeedit.Name(target))
}

// targetFields returns the fields of a route's targets. A target can be removed or added, but not renamed,
// because its protections and its accepted offer belong to its name.
func targetFields(targets []client.RouteTarget) (fields form.Fields) {
	removal := form.Field{Name: removedTargets, Label: "Targets to remove", Kind: form.Checks}

	for i, target := range targets {
		at := fmt.Sprint("targets.", i, ".")
		label := targetLabel(target)

		if unnamed(target) {
			fields = append(fields, form.Field{Name: at + "organization", Label: "Target organisation", Required: true})
		} else {
			removal.Options = append(removal.Options, form.Option{Value: fmt.Sprint(i), Label: label})
		}

		weight := form.Field{Name: at + "weight", Label: "Weight of " + label, Kind: form.Number, Placeholder: "1", Half: !target.Local}
		if target.Weight != nil && *target.Weight == 0 {
			weight.Label += " (a fallback)"
		}
		fields = append(fields, weight)

		if !target.Local {
			limit := dataClass(at + "max_data_classification")
			limit.Label += " to " + label
			limit.Placeholder = "" // a put keeps a limit that it omits, so restricted stands for none
			if i > 0 {
				limit.Hint = ""
			}
			fields = append(fields, limit)
		}
		if target.Redact != nil {
			fields = append(fields, form.Field{
				Name: at + "redact", Label: "Redaction ruleset for " + label + " (overrides the route’s ruleset)",
				Placeholder: "no redaction", ReadOnly: true,
			})
		}
	}

	if len(removal.Options) > 0 {
		fields = append(fields, removal)
	}
	return append(fields, newTargetFields()...)
}

func newTargetFields() form.Fields {
	const inherited = "the default"

	limit := dataClass(newTarget + ".max_data_classification")
	limit.Label = "Highest data class for the new target"
	limit.Placeholder = inherited
	limit.Hint = ""
	limit.Advanced = true

	return form.Fields{
		{
			Name: newTarget + ".name", Label: "Add a target", Placeholder: "an organisation, or local", Half: true,
			Options: []form.Option{{Value: "local", Label: "this cluster"}},
			Hint:    "A new peer gets the ruleset of the other targets, or else pol_default, and data up to the class internal.",
		},
		{
			Name: newTarget + ".weight", Label: "Weight of the new target", Kind: form.Number, Placeholder: "1", Half: true,
			Hint: fallbackHint,
		},
		limit,
		{
			Name: newTarget + ".redact", Label: "Redaction ruleset for the new target", Placeholder: inherited,
			Options: form.Options("pol_default"), Half: true, Advanced: true,
		},
		{
			Name: newTarget + ".client_tools", Label: "Let the new target call the tools of chat applications too",
			Kind: form.Flag, Advanced: true, Hint: "Select this option if the route sends such tools to its other peers.",
		},
	}
}

// targetEdits are the values of the fields that add and remove targets.
type targetEdits struct {
	Removed []string `json:"removed_targets"`
	Added   struct {
		Name        string `json:"name"`
		ClientTools bool   `json:"client_tools"`
		client.RouteTarget
	} `json:"new_target"`
}

// SettleRoute completes the edits of a route's form, which began with shown, by the rules of
// "agentos routes set". The result has only the fields of a route, even with an error.
func SettleRoute(shown, edited json.RawMessage, nodes func() []client.KnownPeer) (json.RawMessage, error) {
	var edits targetEdits
	invalidWeight := json.Unmarshal(edited, &edits) != nil

	edited = form.Set(edited, newTarget, nil)
	edited = form.Set(edited, removedTargets, nil)
	if invalidWeight {
		return edited, fault.Invalid(newTarget+".weight", "The weight must be a whole number.")
	}

	var change routeedit.Change
	if ruleset := form.GetText(edited, "redact"); ruleset != form.GetText(shown, "redact") {
		change.Ruleset = &ruleset
		edited = form.Set(edited, "redact", rawjson.Quote(ruleset)) // a put keeps a ruleset that it omits
	}

	retargets := edits.Added.Name != "" || len(edits.Removed) > 0
	if !retargets && edits.Added.RouteTarget != (client.RouteTarget{}) {
		return edited, fault.Invalid(newTarget+".name", "Enter the name of the new target, or clear its other fields.")
	}
	if !retargets && change.Ruleset == nil {
		return edited, nil
	}

	var route client.Route
	if err := json.Unmarshal(edited, &route); err != nil {
		return edited, fault.Invalid("targets", "Weights and durations must be whole numbers.")
	}

	withheldTools := string(form.Get(shown, "no_client_tools")) == "true"
	if edits.Added.ClientTools || route.NoClientTools != withheldTools {
		change.NoClientTools = &route.NoClientTools
	}

	var known []client.KnownPeer
	if retargets {
		wanted, err := edits.wanted(route.Targets)
		if err != nil {
			return edited, err
		}

		change.Targets = wanted
		known = nodes()
	}

	changed, err := change.Apply(&route, known)
	if err != nil {
		return edited, refusal(err, edits.Added.Name != "")
	}

	if edits.Added.Name != "" {
		edited = omitUnchangedOff(shown, edited)
	}
	if change.NoClientTools != nil {
		edited = form.Set(edited, "no_client_tools", rawjson.MustMarshal(route.NoClientTools))
	}
	return form.Set(edited, "targets", rawjson.MustMarshal(changed.Targets)), nil
}

// omitUnchangedOff removes the protections that were off already. The node keeps them off, unless a new
// peer needs their defaults.
func omitUnchangedOff(shown, edited json.RawMessage) json.RawMessage {
	for _, name := range []string{"redact", "no_client_tools", "restore_values", "adopt_timeout"} {
		value := string(form.Get(edited, name))
		isOff := value == `""` || value == "false"
		if isOff && value == string(form.Get(shown, name)) {
			edited = form.Set(edited, name, nil)
		}
	}
	return edited
}

// wanted returns the targets that remain, and the new one.
func (e *targetEdits) wanted(targets []client.RouteTarget) (wanted []client.RouteTarget, err error) {
	for i, target := range targets {
		if !slices.Contains(e.Removed, fmt.Sprint(i)) {
			wanted = append(wanted, target)
		}
	}

	if e.Added.Name == "" {
		if len(wanted) == 0 {
			return nil, fault.Invalid(removedTargets, "A route must keep at least one target.")
		}
		return wanted, nil
	}

	added, err := routeedit.ParseTarget(e.Added.Name)
	if err != nil {
		return nil, fault.Invalid(newTarget+".name", "The name of a target %v.", err)
	}
	if routeedit.Index(targets, added) >= 0 {
		return nil, fault.Invalid(newTarget+".name", "The route already has this target.")
	}

	added.Weight = e.Added.Weight
	if !added.Local {
		added.Redact = e.Added.Redact
		added.MaxDataClassification = e.Added.MaxDataClassification
	}
	return append(wanted, added), nil
}

// refusal turns an error of routeedit into one about the field that resolves it.
func refusal(err error, adds bool) error {
	undecided, ok := errors.AsType[*placement.UndecidedError](err)
	if !ok {
		return err
	}

	field := newTarget + "." + undecided.Setting
	remedy := "Choose the ruleset for that target."
	switch undecided.Setting {
	case placement.SettingMaxClass:
		remedy = "Choose the highest data class for that target."
	case placement.SettingClientTools:
		field = newTarget + ".client_tools"
		remedy = "Allow the tools for the new target too, or withhold them from all peers."
	}
	if !adds {
		field = removedTargets
	}

	return fault.Invalid(field, "Nothing was saved, because %s. %s", undecided.Reason, remedy)
}
