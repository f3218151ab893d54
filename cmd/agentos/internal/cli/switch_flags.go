package cli

import "github.com/spf13/cobra"

// SwitchFlags adds --NAME and --no-NAME, which are two forms of one setting.
func SwitchFlags(cmd *cobra.Command, name, onUsage, offUsage string) {
	cmd.Flags().Bool(name, false, onUsage)
	cmd.Flags().Bool("no-"+name, false, offUsage)
}

// Switch returns what the flags of SwitchFlags say. Neither result is set if neither flag is given.
func Switch(cmd *cobra.Command, name string) (on, off bool, err error) {
	flags := cmd.Flags()
	for flag, positive := range map[string]bool{name: true, "no-" + name: false} {
		if !flags.Changed(flag) {
			continue
		}

		value, err := flags.GetBool(flag)
		if err != nil {
			return false, false, err
		}
		on = on || value == positive
		off = off || value != positive
	}

	if on && off {
		return false, false, UsageError("--%s and --no-%[1]s must not contradict each other", name)
	}
	return on, off, nil
}
