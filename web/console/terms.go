package console

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// dollars formats an amount with all its digits. Unlike money it never rounds, because people
// agree to these amounts.
func dollars(usd float64) string {
	whole, decimals, _ := strings.Cut(strconv.FormatFloat(usd, 'f', -1, 64), ".")
	return "$" + count(whole) + "." + decimals + "00"[min(len(decimals), 2):]
}

// price describes what a run costs under t.
func price(t client.Terms) string {
	var parts []string
	add := func(usd float64, unit string) {
		if usd > 0 {
			parts = append(parts, dollars(usd)+" per "+unit)
		}
	}
	add(t.PerRunUSD, "run")
	add(t.PerMillionInputUSD, "million input tokens")
	add(t.PerMillionOutputUSD, "million output tokens")
	switch {
	case len(parts) == 0:
		return "free"
	case t.CapUSD == t.PerRunUSD && len(parts) == 1:
		return parts[0]
	}
	return strings.Join(parts, " + ") + ", at most " + dollars(t.CapUSD) + " per run"
}

var shellWord = regexp.MustCompile(`^[A-Za-z0-9_./@:-]+$`)

// shellQuote returns text as one argument of a command that people copy into a POSIX shell.
func shellQuote(text string) string {
	if shellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
