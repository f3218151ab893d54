package models

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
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
token. Each entry needs both prices, and its name is BACKEND/MODEL. A file without a default price keeps the current
default. A model that is not in the list costs the price that the node knows for it, or else the default price.`,
		Example: `  agentos models prices --output json > prices.json
  agentos models prices --file prices.json`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var wanted priceFile
			if file != "" {
				var err error
				if wanted, err = readPrices(a, file); err != nil {
					return err
				}
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				p, err := c.GetPrices(cmd.Context())
				if err == nil && file != "" {
					p, err = putPrices(cmd.Context(), c, wanted, p.Default)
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

// priceFile is a price list as it is written. The node gets its entries unchanged, to tell those of the
// public list from the user's own.
type priceFile struct {
	AsOf    *time.Time                 `json:"as_of,omitempty"`
	Models  map[string]json.RawMessage `json:"models,omitempty"`
	Default json.RawMessage            `json:"default,omitempty"`
}

// readPrices reads a price list from a file. It checks the list here, so that errors name the file.
func readPrices(a *cli.App, file string) (list priceFile, err error) {
	raw, err := a.ReadRequestFile(file)
	if err != nil {
		return list, err
	}

	if list.Models = bareEntries(raw); list.Models == nil {
		err = objectfile.Decode(raw, "prices", &list)
	}
	if err == nil {
		err = list.check()
	}
	if err != nil {
		return list, cli.UsageError("%s: %w", cli.SourceName(file), err)
	}
	return list, nil
}

// bareEntries returns the entries of a file that has nothing else, as LiteLLM's list does, or nil.
// A name that resembles a field of priceFile stands for that field.
func bareEntries(raw []byte) (entries map[string]json.RawMessage) {
	if json.Unmarshal(raw, &entries) != nil && objectfile.Decode(raw, "", &entries) != nil {
		return nil
	}

	fields := []string{"prices", "models", "default", "as_of"}
	for name := range entries {
		name = strings.ReplaceAll(name, ".", "/") // a model's name is not a path of fields
		if strictjson.Nearest(name, fields) != "" {
			return nil
		}
	}
	return entries
}

func (f priceFile) check() (err error) {
	request := meter.PriceRequest{Models: make(map[string]meter.ModelPriceRequest, len(f.Models))}
	for name, raw := range f.Models {
		if request.Models[name], err = priceOf(raw); err != nil && name != "fallback_generalizations" {
			return objectfile.Explain(strictjson.Within("models."+name, err))
		}
	}

	if f.Default != nil {
		price, err := priceOf(f.Default)
		if err != nil {
			return objectfile.Explain(strictjson.Within("default", err))
		}
		request.Default = &price
	}

	if _, _, err := request.List(); err != nil {
		return objectfile.Explain(err)
	}
	return nil
}

// putPrices replaces the price list. A list without a default price gets currentDefault.
func putPrices(ctx context.Context, c *cli.Conn, list priceFile, currentDefault *client.Price) (*client.Prices, error) {
	if list.Default == nil {
		list.Default = rawjson.MustMarshal(currentDefault)
	}

	request := client.Request{Method: http.MethodPut, Path: "/v1/admin/prices", Body: map[string]priceFile{"prices": list}}
	answer, err := c.Do(ctx, request)
	if err != nil {
		return nil, err
	}

	var stored struct{ Prices client.Prices }
	err = json.Unmarshal(answer.Body, &stored)
	return &stored.Prices, err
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
