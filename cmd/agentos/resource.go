package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// resource describes a kind of object that a node keeps. The commands that show, put and delete one follow from it; its methods complete
// a command that has its texts.
type resource[T any] struct {
	noun        string // the member that holds one in responses and files, such as agent
	id          string // what the commands' argument is, such as "one agent id"
	read, write string // the roles whose keys read and change it
	print       func(*table, *T)
	// printer, if set, replaces print for an object whose output is more than one table.
	printer func(context.Context, *conn, *T) error
}

// group returns cmd, which only contains the commands subs.
func group(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	return cmd
}

// fetch makes one call with a key of this role, and prints the object that it returns.
func fetch[T any](a *app, role string, rows func(*table, *T), call func(*conn) (*T, error)) error {
	return a.with(role, func(c *conn) error {
		v, err := call(c)
		if err != nil {
			return err
		}
		return a.print(c, func(t *table) { rows(t, v) })
	})
}

// get prints the object that the argument names.
func (r resource[T]) get(a *app, cmd *cobra.Command, get func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	return r.call(a, cmd, r.read, get)
}

// change changes the object that the argument names, and prints it.
func (r resource[T]) change(a *app, cmd *cobra.Command, change func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	return r.call(a, cmd, r.write, change)
}

func (r resource[T]) call(a *app, cmd *cobra.Command, role string, call func(*client.Client, context.Context, string) (*T, error)) *cobra.Command {
	if cmd.Args == nil {
		cmd.Args = exactly(1, r.id)
	}
	cmd.RunE = a.connected(role, func(cmd *cobra.Command, c *conn, args []string) error {
		v, err := call(c.Client, cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return r.show(cmd.Context(), a, c, v)
	})
	return cmd
}

// show prints the object that a node has returned.
func (r resource[T]) show(ctx context.Context, a *app, c *conn, v *T) error {
	if r.printer != nil {
		return r.printer(ctx, c, v)
	}
	return a.print(c, func(t *table) { r.print(t, v) })
}

// put creates or replaces an object from the file that --file names. clear removes what the argument and the key say, which a file made by
// "get --output json" contains too.
func (r resource[T]) put(a *app, cmd *cobra.Command, clear func(*T), put func(*client.Client, context.Context, string, T) (*T, error)) *cobra.Command {
	var file string
	var unchanged bool
	cmd.Args = exactly(1, r.id)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var v T
		if err := a.readObject(cmd, file, r.noun, &v); err != nil {
			return err
		}
		var call client.Call
		if unchanged {
			if call.IfMatch = editionOf(&v); call.IfMatch == "" {
				return usage(`%s has no updated_at, which --if-unchanged compares; "get --output json" prints it`, sourceOf(file))
			}
		}
		clear(&v)
		return a.with(r.write, func(c *conn) error {

			stored, err := put(c.With(call), cmd.Context(), args[0], v)
			if err != nil {
				return err
			}
			return r.show(cmd.Context(), a, c, stored)
		})
	}
	fileFlag(cmd, &file, "JSON or YAML file")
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

// delete deletes the object that the argument names.
func (r resource[T]) delete(a *app, cmd *cobra.Command, del func(*client.Client, context.Context, string) error) *cobra.Command {
	return a.effect(cmd, r.write, r.id, "deleted", del)
}

// effect completes a command that does something with what its argument names, and then says what was done.
func (a *app) effect(cmd *cobra.Command, role, id, done string, do func(*client.Client, context.Context, string) error) *cobra.Command {
	cmd.Args = exactly(1, id)
	cmd.RunE = a.connected(role, func(cmd *cobra.Command, c *conn, args []string) error {
		if err := do(c.Client, cmd.Context(), args[0]); err != nil {
			return err
		}
		return a.done(done, args[0])
	})
	return cmd
}
