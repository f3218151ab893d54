package runs

import (
	"net/http"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
)

// GetMemory responds with the item that a key has in a namespace.
func (h Handler) GetMemory() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	item, index, err := h.services.Memory.Get(h.Context(), read, h.Auth.TenantID, h.Param("ns"), h.Param("key"))
	if err == nil {
		h.SetEdition(item.UpdatedAt)
	}
	return h.Result(index, err, http.StatusOK, reply.Of("memory", item))
}

// ListMemory responds with a page of the items in a namespace.
func (h Handler) ListMemory() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	items, next, index, err := h.services.Memory.List(h.Context(), read, h.Auth.TenantID, h.Param("ns"), cursor, limit)
	fields := []reply.Field{reply.List("memories", items), reply.Cursor(next)}
	if name := h.services.Memory.Models(h.Context(), []string{h.Auth.TenantID})[h.Auth.TenantID]; name != "" {
		fields = append(fields, reply.Of("embedding_model", name))
	}
	return h.Result(index, err, http.StatusOK, fields...)
}

// GetMemoryStatus responds with the status of a namespace.
func (h Handler) GetMemoryStatus() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	status, index, err := h.services.Memory.Status(h.Context(), read, h.Auth.TenantID, h.Param("ns"))
	return h.Result(index, err, http.StatusOK, reply.Of("memory_status", status))
}

// namespaceWarnings warns of a search tool whose namespace has no values. That is not an error,
// because the values may be loaded later.
func (h Handler) namespaceWarnings(namespace string) []string {
	items, _, _, err := h.services.Memory.List(h.Context(), storage.Read{}, h.Auth.TenantID, namespace, "", 1)
	if err != nil || len(items) > 0 {
		return nil
	}
	return []string{"Namespace " + namespace + " is empty; this tool will find nothing until documents are loaded."}
}

// PutMemory creates or replaces an item in a namespace.
func (h Handler) PutMemory() error {
	var body memory.Item // a program may send back the item that it has read
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if body.Value == nil {
		return fault.Invalid("value", "value is required.")
	}
	item, isNew, index, err := h.services.Memory.Put(h.Context(), h.Actor(), memory.Write{
		Namespace: h.Param("ns"), Key: h.Param("key"), Value: body.Value, Metadata: body.Metadata,
	})
	if err == nil {
		h.SetEdition(item.UpdatedAt)
	}
	return h.Result(index, err, reply.Created(isNew), reply.Of("memory", item))
}

// DeleteMemory deletes an item from a namespace.
func (h Handler) DeleteMemory() error {
	return h.NoContent(h.services.Memory.Delete(h.Context(), h.Actor(), h.Param("ns"), h.Param("key")))
}

// BatchMemory applies several changes to a namespace, and responds with how many were applied.
func (h Handler) BatchMemory() error {
	var body struct {
		Changes []memory.Change `json:"changes"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if h.Excused != nil && memory.Puts(body.Changes) { // only a deletion may be authorised by outdated data
		return h.Excused
	}

	applied, index, err := h.services.Memory.Batch(h.Context(), h.Actor(), h.Param("ns"), body.Changes)
	return h.Result(index, err, http.StatusOK, reply.Of("applied", applied))
}

// SearchMemory responds with the items of a namespace that match a query.
func (h Handler) SearchMemory() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	var q memory.Query
	if err := h.DecodeBody(&q); err != nil {
		return err
	}

	h.OnlyReads()
	ctx := budget.WithSpender(h.Context(), budget.Spender{UserID: h.UserID})
	found, index, err := h.services.Memory.Search(ctx, read, h.Auth, h.Param("ns"), q)
	if err != nil {
		return err
	}
	fields := []reply.Field{reply.List("results", found.Results)}
	if found.Model != "" {
		fields = append(fields, reply.Of("model", found.Model))
	}
	if found.Note != "" {
		fields = append(fields, reply.Of("note", found.Note))
	}
	return h.Result(index, nil, http.StatusOK, fields...)
}
