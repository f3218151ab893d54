package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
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
	page := func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]memory.Item, string, uint64, error) {
		return c.s.o.Memory.List(ctx, r, tenantID, c.param("ns"), cursor, limit)
	}
	return listSome(c, "memories", page)
}

func (c *call) putMemory() error {
	var body struct {
		Value    json.RawMessage `json:"value"`
		Metadata json.RawMessage `json:"metadata"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Value == nil {
		return fault.Invalid("value", "value is missing.")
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

func (c *call) searchMemory() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	var q memory.Query
	if err := c.body(&q); err != nil {
		return err
	}
	found, index, err := c.s.o.Memory.Search(c.ctx(), read, c.auth, c.param("ns"), q)
	if err != nil {
		return err
	}
	members := []member{listOf("results", found.Results)}
	if found.Model != "" {
		members = append(members, member{"model", found.Model})
	}
	return c.result(index, nil, http.StatusOK, members...)
}
