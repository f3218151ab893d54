// Command serve runs fake model servers until it is interrupted, so that a node can be tried without an account anywhere:
//
//	go run ./tests/fake/vendors/serve mistral deepseek
//	go run ./tests/fake/vendors/serve -limits azure groq
//	go run ./tests/fake/vendors/serve -tpm 15000 gemini
//
// Each listens on a port of its own on loopback. Without a name, it runs all of them. With -limits,
// each hosted service has the limits of an entry-level account. -rpm, -tpm and -tpd set single limits.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"text/tabwriter"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

func main() {
	var given vendors.Limits
	entry := flag.Bool("limits", false, "apply the limits of an entry-level account")
	flag.Int64Var(&given.RequestsPerMinute, "rpm", 0, "requests per minute for each model")
	flag.Int64Var(&given.TokensPerMinute, "tpm", 0, "tokens per minute for each model")
	flag.Int64Var(&given.TokensPerDay, "tpd", 0, "tokens per day for each model")
	flag.Parse()

	names := flag.Args()
	if len(names) == 0 {
		for _, s := range vendors.Services() {
			names = append(names, s.Name)
		}
	}

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SERVICE\tKIND\tURL\tKEY\tMODEL")
	for _, name := range names {
		s, err := vendors.Open(name, "127.0.0.1:0")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		defer s.Stop()

		setLimits(s, given, *entry)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", name, s.Service().Kind, s.URL, s.Key, s.Model)
	}
	_ = table.Flush()

	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	<-interrupted
}

// setLimits applies the given limits to each model. With entry, the others are those of an
// entry-level account.
func setLimits(s *vendors.Server, given vendors.Limits, entry bool) {
	for _, m := range s.Service().Models {
		var l vendors.Limits
		if entry {
			l = s.Service().EntryLimits(m.ID)
		}

		l.RequestsPerMinute = cmp.Or(given.RequestsPerMinute, l.RequestsPerMinute)
		l.TokensPerMinute = cmp.Or(given.TokensPerMinute, l.TokensPerMinute)
		l.TokensPerDay = cmp.Or(given.TokensPerDay, l.TokensPerDay)
		s.SetLimits(m.ID, l)
	}
}
