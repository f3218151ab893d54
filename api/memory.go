package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
)

func (c *call) getMemory() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	item, index, err := c.s.o.Memory.Get(c.ctx(), read, c.auth.TenantID, c.param("ns"), c.param("key"))
	if err == nil {
		c.edition(item.UpdatedAt)
	}
	return c.result(index, err, http.StatusOK, member{"memory", item})
}

func (c *call) listMemory() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	items, next, index, err := c.s.o.Memory.List(c.ctx(), read, c.auth.TenantID, c.param("ns"), cursor, limit)
	members := []member{listOf("memories", items), cursorOf(next)}
	if name := c.s.o.Memory.Models(c.ctx(), []string{c.auth.TenantID})[c.auth.TenantID]; name != "" {
		members = append(members, member{"embedding_model", name})
	}
	return c.result(index, err, http.StatusOK, members...)
}

func (c *call) getMemoryStatus() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	status, index, err := c.s.o.Memory.Status(c.ctx(), read, c.auth.TenantID, c.param("ns"))
	return c.result(index, err, http.StatusOK, member{"memory_status", status})
}

// namespaceWarnings warns of a search tool whose namespace has no values. They may be loaded later.
func (c *call) namespaceWarnings(namespace string) []string {
	if items, _, _, err := c.s.o.Memory.List(c.ctx(), storage.Read{}, c.auth.TenantID, namespace, "", 1); err != nil || len(items) > 0 {
		return nil
	}
	return []string{"Namespace " + namespace + " is empty; this tool will find nothing until documents are loaded."}
}

func (c *call) putMemory() error {
	var body memory.Item // a program may send back the item that it has read
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Value == nil {
		return fault.Invalid("value", "value is required.")
	}
	item, isNew, index, err := c.s.o.Memory.Put(c.ctx(), c.actor(), memory.Write{
		Namespace: c.param("ns"), Key: c.param("key"), Value: body.Value, Metadata: body.Metadata,
	})
	if err == nil {
		c.edition(item.UpdatedAt)
	}
	return c.result(index, err, created(isNew), member{"memory", item})
}

func (c *call) deleteMemory() error {
	return c.noContent(c.s.o.Memory.Delete(c.ctx(), c.actor(), c.param("ns"), c.param("key")))
}

func (c *call) batchMemory() error {
	var body struct {
		Changes []memory.Change `json:"changes"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if c.excused != nil && memory.Puts(body.Changes) { // only a deletion may be authorised by outdated data
		return c.excused
	}

	applied, index, err := c.s.o.Memory.Batch(c.ctx(), c.actor(), c.param("ns"), body.Changes)
	return c.result(index, err, http.StatusOK, member{"applied", applied})
}

func (c *call) searchMemory() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	var q memory.Query
	if err := c.body(&q); err != nil {
		return err
	}
	ctx := budget.WithSpender(c.ctx(), budget.Spender{UserID: c.userID})
	found, index, err := c.s.o.Memory.Search(ctx, read, c.auth, c.param("ns"), q)
	if err != nil {
		return err
	}
	members := []member{listOf("results", found.Results)}
	if found.Model != "" {
		members = append(members, member{"model", found.Model})
	}
	if found.Note != "" {
		members = append(members, member{"note", found.Note})
	}
	return c.result(index, nil, http.StatusOK, members...)
}
