package cli

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

// Resource describes a kind of object that a node keeps. The commands that show, put and delete one follow from it; its methods complete
// a command that has its texts.
type Resource[T any] struct {
	Noun                string // the member that holds one in responses and files, such as agent
	Argument            string // what the commands' argument is, such as "one agent id"
	ReadRole, WriteRole string // the roles whose keys read and change it
	Rows                func(*Table, *T)
	// Printer, if set, replaces Rows for an object whose output is more than one table.
	Printer func(context.Context, *Conn, *T) error
	// Managed reads an object. It is set for the kinds that apply manages, which have a field ManagedBy.
	Managed func(*client.Client, context.Context, string) (*T, error)
}

// Group returns cmd, which only contains the commands subs.
func Group(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	return cmd
}

// Fetch makes one call with a key of this role, and prints the object that it returns.
func Fetch[T any](a *App, role string, rows func(*Table, *T), call func(*Conn) (*T, error)) error {
	return a.WithConn(role, func(c *Conn) error {
		v, err := call(c)
		if err != nil {
			return err
		}
		return a.PrintResponse(c, func(t *Table) { rows(t, v) })
	})
}

// Get prints the object that the argument names.
func (r Resource[T]) Get(a *App, cmd *cobra.Command, get func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	return r.call(a, cmd, r.ReadRole, get)
}

// Change changes the object that the argument names, and prints it.
func (r Resource[T]) Change(a *App, cmd *cobra.Command, change func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	return r.call(a, cmd, r.WriteRole, change)
}

// Edit applies the flags to the object that the argument names, and prints the result. put changes the
// object that get has returned, or nil if there is none, and writes it.
func (r Resource[T]) Edit(
	a *App, cmd *cobra.Command, get func(*client.Client, context.Context, string) (*T, error),
	put func(c *client.Client, ctx context.Context, id string, stored *T) (*T, error),
) *cobra.Command {
	return r.connected(a, edit.Command(cmd), r.WriteRole, func(c *Conn, ctx context.Context, id string) (*T, error) {
		return edit.Object(c,
			func() (*T, error) { return get(c.Client, ctx, id) },
			func(conditional *client.Client, stored *T) (*T, error) { return put(conditional, ctx, id, stored) })
	})
}

func (r Resource[T]) call(a *App, cmd *cobra.Command, role string, call func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	return r.connected(a, cmd, role, func(c *Conn, ctx context.Context, id string) (*T, error) { return call(c.Client, ctx, id) })
}

func (r Resource[T]) connected(
	a *App, cmd *cobra.Command, role string, call func(*Conn, context.Context, string) (*T, error),
) *cobra.Command {
	if cmd.Args == nil {
		cmd.Args = ExactArgs(1, r.Argument)
	}
	cmd.RunE = a.Connected(role, func(cmd *cobra.Command, c *Conn, args []string) error {
		v, err := call(c, cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if cmd.Name() == "put" || cmd.Name() == "revert" {
			a.WarnOfApply(args[0], r.managedBy(v))
		}
		return r.show(cmd.Context(), a, c, v)
	})
	return cmd
}

// show prints the object that a node has returned.
func (r Resource[T]) show(ctx context.Context, a *App, c *Conn, v *T) error {
	if r.Printer != nil {
		return r.Printer(ctx, c, v)
	}
	return a.PrintResponse(c, func(t *Table) { r.Rows(t, v) })
}

// Put creates or replaces an object from the file that --file names. clear removes what the argument and the key say, which a file made by
// "get --output json" contains too.
func (r Resource[T]) Put(a *App, cmd *cobra.Command, clear func(*T), put func(*client.Client, context.Context, string, T) (*T, error)) *cobra.Command {
	var file string
	var unchanged bool
	cmd.Args = ExactArgs(1, r.Argument)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var v T
		if err := a.ReadDefinition(cmd, file, r.Noun, &v); err != nil {
			return err
		}
		var call client.Call
		if unchanged {
			if call.IfMatch = editionOf(&v); call.IfMatch == "" {
				return UsageError("--if-unchanged requires the field updated_at in %s; create the file with \"get --output json\"",
					SourceName(file))
			}
		}
		clear(&v)
		return a.WithConn(r.WriteRole, func(c *Conn) error {
			stored, err := put(c.With(call), cmd.Context(), args[0], v)
			if err != nil {
				return err
			}
			a.WarnOfApply(args[0], r.managedBy(stored))
			return r.show(cmd.Context(), a, c, stored)
		})
	}
	DefinitionFlags(cmd, &file, "JSON or YAML file")
	cmd.Flags().BoolVar(&unchanged, "if-unchanged", false, `fail if it has changed since "get --output json" printed the file`)
	return cmd
}

// editionOf returns the ETag that a node's definition had when it was printed; "" if it says nothing of that.
func editionOf(v any) string {
	var printed struct {
		UpdatedAt time.Time `json:"updated_at"`
	}
	if raw, err := json.Marshal(v); err != nil || json.Unmarshal(raw, &printed) != nil || printed.UpdatedAt.IsZero() {
		return ""
	}
	return `"` + printed.UpdatedAt.UTC().Format(time.RFC3339Nano) + `"`
}

// Delete deletes the object that the argument names.
func (r Resource[T]) Delete(a *App, cmd *cobra.Command, del func(*client.Client, context.Context, string) error) *cobra.Command {
	a.ActionCommand(cmd, r.WriteRole, r.Argument, "deleted", func(c *client.Client, ctx context.Context, id string) error {
		var before *T
		if r.Managed != nil {
			before, _ = r.Managed(c, ctx, id) // only for the warning
		}
		if err := del(c, ctx, id); err != nil {
			return err
		}
		a.WarnOfApply(id, r.managedBy(before))
		return nil
	})
	switch r.Noun {
	case "agent", "tool", "ruleset", "route": // which other objects refer to
		a.NameDependents(cmd, r.Noun, r.WriteRole)
	}
	return cmd
}

// ActionCommand completes a command that does something with what its argument names, and then says what was done.
func (a *App) ActionCommand(cmd *cobra.Command, role, id, done string, do func(*client.Client, context.Context, string) error) *cobra.Command {
	cmd.Args = ExactArgs(1, id)
	cmd.RunE = a.Connected(role, func(cmd *cobra.Command, c *Conn, args []string) error {
		if err := do(c.Client, cmd.Context(), args[0]); err != nil {
			return err
		}
		return a.PrintDone(done, args[0])
	})
	return cmd
}

// managedBy returns the set of apply that v belongs to, or "".
func (r Resource[T]) managedBy(v *T) string {
	if r.Managed == nil || v == nil {
		return ""
	}
	return reflect.ValueOf(v).Elem().FieldByName("ManagedBy").String()
}

// WarnOfApply warns after a change to an object that belongs to a set of apply. set may be "".
func (a *App) WarnOfApply(id, set string) {
	if set != "" {
		a.Say("warning: %s is managed by set %s; the next apply reverts this change unless you also update the set's files",
			Escape(id), Escape(set))
	}
}
