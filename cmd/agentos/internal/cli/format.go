package cli

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/negotiation"
)

// YesNo returns "yes" or "no". A reason that isn't "" follows the "no".
func YesNo(is bool, why string) string {
	switch {
	case is:
		return "yes"
	case why != "":
		return "no: " + why
	}
	return "no"
}

// Pluralize says how many there are of something.
func Pluralize(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// FormatNumber formats an amount without an exponent and without trailing zeros.
func FormatNumber(v float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", v), "0"), ".")
}

// FormatLimit formats an optional number; nil means no limit.
func FormatLimit[T any](v *T) string {
	if v == nil {
		return "unlimited"
	}
	return fmt.Sprint(*v)
}

// FormatRetention says how long ended runs are kept.
func FormatRetention(ms *int64) string {
	if ms == nil {
		return "forever"
	}
	d := time.Duration(*ms) * time.Millisecond
	if day := 24 * time.Hour; d > day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.String()
}

// DollarsHint ends the message about an amount that can't be parsed.
const DollarsHint = "; use a decimal point, and no $ sign or commas"

// ParseDollars parses a decimal number without a sign or an exponent.
func ParseDollars(text string) (amount float64, ok bool) {
	amount, err := strconv.ParseFloat(text, 64)
	return amount, err == nil && strings.Trim(text, "0123456789.") == ""
}

// FormatDollars formats an amount with all its digits, as ParseDollars reads it.
func FormatDollars(amount float64) string { return strconv.FormatFloat(amount, 'f', -1, 64) }

// FormatPrice describes the price in terms in words.
func FormatPrice(t client.Terms) string {
	amount := func(usd float64) negotiation.Amount {
		a, _ := negotiation.ParseAmount(FormatDollars(usd)) // nodes send valid ones only
		return a
	}
	terms := negotiation.Terms{
		Fee: amount(t.PerRunUSD), Input: amount(t.PerMillionInputUSD), Output: amount(t.PerMillionOutputUSD), Cap: amount(t.CapUSD),
	}
	return terms.Price()
}

// PeerState says in a word or two what matters about a peer: whether runs can go there, or else what is in the way.
func PeerState(p *client.KnownPeer) string {
	state := peerstate.Of(p)
	if state == peerstate.Usable && p.Idle {
		return state + " " + PeerAge(p)
	}
	return state
}

// PeerAge returns how old the information about a peer is.
func PeerAge(p *client.KnownPeer) string {
	switch {
	case p.Source == "member":
		return "-"
	case p.LastExchangeAt == nil:
		return "never"
	}
	return time.Since(*p.LastExchangeAt).Round(100*time.Millisecond).String() + " ago"
}

// FormatMatch describes in one line which runs a route applies to.
func FormatMatch(m client.RouteMatch) string {
	var parts []string
	add := func(name, value string) {
		if value != "" {
			parts = append(parts, name+"="+value)
		}
	}
	add("agent", m.AgentID)
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		parts = append(parts, "label "+key+"="+m.Labels[key])
	}
	add("tier", m.ModelTier)
	add("region", m.Region)
	add("class", m.DataClassification)
	if len(parts) == 0 {
		parts = append(parts, "every run")
	}
	add("needs", strings.Join(m.RequiredCapabilities, "+"))
	return strings.Join(parts, ", ")
}
