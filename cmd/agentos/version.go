package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/registry"
)

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Show the version of this binary",
		Long:    "Show the version of this binary, and the highest store version that it supports.",
		Example: "  agentos version --output json",
		Args:    none,
		RunE: func(*cobra.Command, []string) error {
			b := a.Build
			highest, err := stampedStoreVersion()
			if err != nil {
				return err
			}
			if highest == 0 {
				highest = registry.StoreVersion
			}
			if a.output == "json" {
				return a.json(struct {
					node.Build
					StoreVersion int `json:"store_version"`
				}{b, highest})
			}
			sha := b.GitSHA
			if sha == "" {
				sha = "unknown"
			}
			_, err = fmt.Fprintf(a.out, "agentos %s (%s, %s), store version %d\n", b.Version, sha, platform(), highest)
			return err
		},
	}
}
