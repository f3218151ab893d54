package api

import (
	"github.com/nexixai/agentos/api/internal/admin"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/runs"
)

// handler is a type whose methods serve routes. Package api serves only its probes and pages itself.
type handler interface {
	*call | runs.Handler | models.Handler | capabilities.Handler | federation.Handler | peerings.Handler |
		admin.Handler | joining.Handler
}

// handlerOf returns the handler of type H for a request.
func handlerOf[H handler](c *call) (h H) {
	switch h := any(&h).(type) {
	case **call:
		*h = c
	case *runs.Handler:
		*h = c.s.services.runs.For(&c.Call)
	case *models.Handler:
		*h = c.s.services.models.For(&c.Call)
	case *capabilities.Handler:
		*h = c.s.services.capabilities.For(&c.Call)
	case *federation.Handler:
		*h = c.s.services.federation.For(&c.Call)
	case *peerings.Handler:
		*h = c.s.services.peerings.For(&c.Call)
	case *admin.Handler:
		*h = c.s.services.admin.For(&c.Call)
	case *joining.Handler:
		*h = c.s.services.joining.For(&c.Call)
	}
	return h
}

// by returns the function that serves a request by a handler's method.
func by[H handler](serve func(H) error) func(*call) error {
	return func(c *call) error { return serve(handlerOf[H](c)) }
}

// get returns the handler that returns one object of a resource.
func get[H handler, T, V any](resource func(H) request.Resource[T, V]) func(*call) error {
	return func(c *call) error { return resource(handlerOf[H](c)).ServeGet(&c.Call) }
}

// list returns the handler that lists the objects of a resource.
func list[H handler, T, V any](resource func(H) request.Resource[T, V]) func(*call) error {
	return func(c *call) error { return resource(handlerOf[H](c)).ServeList(&c.Call) }
}

// put returns the handler that stores one object of a resource.
func put[H handler, T, V any](resource func(H) request.Resource[T, V]) func(*call) error {
	return func(c *call) error { return resource(handlerOf[H](c)).ServePut(&c.Call) }
}

// plan returns the handler that plans a put of a resource.
func plan[H handler, T, V any](resource func(H) request.Resource[T, V]) func(*call) error {
	return func(c *call) error { return resource(handlerOf[H](c)).ServePlan(&c.Call) }
}

// remove returns the handler that deletes one object of a resource.
func remove[H handler, T, V any](resource func(H) request.Resource[T, V]) func(*call) error {
	return func(c *call) error { return resource(handlerOf[H](c)).ServeDelete(&c.Call) }
}
