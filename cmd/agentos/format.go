package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/negotiation"
)

func yes(is bool, why string) string {
	switch {
	case is:
		return "yes"
	case why != "":
		return "no: " + why
	}
	return "no"
}

// counted says how many there are of something.
func counted(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// number formats an amount without an exponent and without trailing zeros.
func number(v float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", v), "0"), ".")
}

// amount formats an optional number; nil means no limit.
func amount[T any](v *T) string {
	if v == nil {
		return "unlimited"
	}
	return fmt.Sprint(*v)
}

// keptFor says how long ended runs are kept.
func keptFor(ms *int64) string {
	if ms == nil {
		return "for ever"
	}
	d := time.Duration(*ms) * time.Millisecond
	if day := 24 * time.Hour; d > day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.String()
}

// amountForm ends the message about an amount that can't be parsed.
const amountForm = "; write it with a decimal point, and without a $ sign or commas"

// parseDollars parses a decimal number without a sign or an exponent.
func parseDollars(text string) (amount float64, ok bool) {
	amount, err := strconv.ParseFloat(text, 64)
	return amount, err == nil && strings.Trim(text, "0123456789.") == ""
}

func formatDollars(amount float64) string { return strconv.FormatFloat(amount, 'f', -1, 64) }

// price describes the price in terms in words.
func price(t client.Terms) string {
	amount := func(usd float64) negotiation.Amount {
		a, _ := negotiation.ParseAmount(formatDollars(usd)) // nodes send valid ones only
		return a
	}
	terms := negotiation.Terms{
		Fee: amount(t.PerRunUSD), Input: amount(t.PerMillionInputUSD), Output: amount(t.PerMillionOutputUSD), Cap: amount(t.CapUSD),
	}
	return terms.Price()
}

// peerState says in a word or two what matters about a peer: whether runs can go there, or else what is in the way.
func peerState(p *client.KnownPeer) string {
	switch {
	case p.State != "admitted":
		return p.State
	case !p.Reachable:
		return "unreachable"
	case p.Agreement == nil:
		return "unknown"
	case !p.Agreement.Usable:
		return "not usable"
	case p.Idle:
		return "usable " + age(p)
	}
	return "usable"
}

// age returns how old the information about a peer is.
func age(p *client.KnownPeer) string {
	switch {
	case p.Source == "member":
		return "-"
	case p.LastExchangeAt == nil:
		return "never"
	}
	return time.Since(*p.LastExchangeAt).Round(100*time.Millisecond).String() + " ago"
}

// matches describes in one line which runs a route applies to.
func matches(m client.RouteMatch) string {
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
