package models

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/meter"
)

func modelsPricesCommand(a *cli.App) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "prices",
		Short: "Show or replace the price list of models",
		Long: `Show or replace the price list of models. Prices are in US dollars per million tokens. The file may also
be LiteLLM's public list (model_prices_and_context_window.json), or entries from it; those prices are in US dollars per
token. A file without a default price keeps the current default. A model that is not in the list costs the price that
the node knows for it, or else the default price.`,
		Example: `  agentos models prices --output json > prices.json
  agentos models prices --file prices.json`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var wanted client.Prices
			if file != "" {
				var err error
				if wanted, err = readPrices(a, file); err != nil {
					return err
				}
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				p, err := c.GetPrices(cmd.Context())
				if err == nil && file != "" {
					wanted.Default = cmp.Or(wanted.Default, p.Default)
					p, err = c.PutPrices(cmd.Context(), wanted)
				}
				if err != nil {
					return err
				}
				return a.PrintResponse(c, func(t *cli.Table) {
					if t.OnTerminal() {
						t.Heads = []string{"MODEL", "INPUT USD/1M", "OUTPUT USD/1M"}
					} else {
						t.Row("model", "input USD/1M", "output USD/1M")
					}
					for _, name := range slices.Sorted(maps.Keys(p.Models)) {
						t.Row(name, cli.FormatNumber(p.Models[name].Input), cli.FormatNumber(p.Models[name].Output))
					}
					if p.Default != nil {
						t.Row("default", cli.FormatNumber(p.Default.Input), cli.FormatNumber(p.Default.Output))
					}
				})
			})
		},
	}
	cli.FileFlag(cmd, &file, "JSON or YAML file with the new price list")
	return cmd
}

// readPrices reads a price list from a file. The prices are converted here, so that errors name the
// file, and the request has only the prices of a public list.
func readPrices(a *cli.App, file string) (client.Prices, error) {
	raw, err := a.ReadRequestFile(file)
	if err != nil {
		return client.Prices{}, err
	}
	var list struct {
		AsOf    *time.Time                 `json:"as_of"`
		Models  map[string]json.RawMessage `json:"models"`
		Default json.RawMessage            `json:"default"`
	}
	if list.Models = publicList(raw); list.Models == nil {
		err = objectfile.Decode(raw, "prices", &list)
	}
	if err != nil {
		return client.Prices{}, cli.UsageError("%s: %w", cli.SourceName(file), err)
	}
	request := meter.PriceRequest{AsOf: list.AsOf, Models: make(map[string]meter.ModelPriceRequest, len(list.Models))}
	for name, raw := range list.Models {
		if request.Models[name], err = priceOf(raw); err != nil {
			return client.Prices{}, cli.UsageError("%s: %w", cli.SourceName(file), objectfile.Explain(strictjson.Within("models."+name, err)))
		}
	}
	if list.Default != nil {
		price, err := priceOf(list.Default)
		if err != nil {
			return client.Prices{}, cli.UsageError("%s: %w", cli.SourceName(file), objectfile.Explain(strictjson.Within("default", err)))
		}
		request.Default = &price
	}
	prices, skipped, err := request.List()
	if err != nil {
		return client.Prices{}, cli.UsageError("%s: %w", cli.SourceName(file), objectfile.Explain(err))
	}
	for _, w := range skipped.Warnings() {
		a.Say("warning: %s", cli.Escape(w))
	}
	return forClient(prices), nil
}

// publicList returns the entries of a file that is LiteLLM's list, which begins with a sample, or nil.
func publicList(raw []byte) (models map[string]json.RawMessage) {
	if json.Unmarshal(raw, &models) != nil || models["sample_spec"] == nil {
		return nil
	}
	return models
}

// priceOf decodes one entry of a price list. Those of the public list say more about a model than its price; in any other, an
// unknown field is a typo.
func priceOf(raw json.RawMessage) (p meter.ModelPriceRequest, err error) {
	if err = strictjson.Decode(raw, &p); err != nil || p.Public() {
		return p, err
	}
	var own struct {
		meter.Rates
		Long []meter.LongPriceRequest `json:"long_context"`
	}
	err = strictjson.DecodeKnown(raw, &own)
	return meter.ModelPriceRequest{Rates: own.Rates, Long: own.Long}, err
}

func forClient(l *meter.PriceList) client.Prices {
	price := func(p *meter.ModelPrice) *client.Price {
		if p == nil {
			return nil
		}
		same := client.Price{Input: p.Input, CachedInput: p.CachedInput, CacheWrite: p.CacheWrite, Output: p.Output}
		for _, long := range p.Long {
			same.Long = append(same.Long, client.LongPrice(long))
		}
		return &same
	}
	wanted := client.Prices{AsOf: l.AsOf, Models: make(map[string]client.Price, len(l.Models)), Default: price(l.Default)}
	for name, p := range l.Models {
		wanted.Models[name] = *price(&p)
	}
	return wanted
}
