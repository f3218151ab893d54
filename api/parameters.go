package api

import (
	"bytes"
	_ "embed"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/internal/strictjson"
)

// operationTable has a line for each operation of the node's own API: the method, the path, "body" or "-",
// and the query parameters. "make generate" writes it from the OpenAPI documents.
//
//go:embed operations.txt
var operationTable string

// operation is what a request to the node's own API may have.
type operation struct {
	takesBody  bool
	parameters []string
}

// ownOperations returns the operations by method and path.
var ownOperations = sync.OnceValue(func() map[[2]string]operation {
	all := map[[2]string]operation{}
	for line := range strings.Lines(operationTable) {
		if fields := strings.Fields(line); fields[0] != "#" {
			all[[2]string{fields[0], fields[1]}] = operation{takesBody: fields[2] == "body", parameters: fields[3:]}
		}
	}
	return all
})

// checkOperation refuses an unknown query parameter, and a body that no handler would read. It makes the
// call strict about its body's fields. Peers and the clients of other protocols are exempt.
func (c *call) checkOperation(fromPeer bool) error {
	o, isOwn := ownOperations()[[2]string{c.route.Method, c.route.Template}]
	if !isOwn || fromPeer {
		return nil
	}
	c.Strict = true

	for _, name := range slices.Sorted(maps.Keys(c.Query)) {
		ofEveryRead := name == "consistency" && c.route.Method == http.MethodGet
		if !ofEveryRead && !slices.Contains(o.parameters, name) {
			return strictjson.UnknownName("query parameter", name, o.parameters)
		}
	}

	if o.takesBody || c.Request.ContentLength == 0 {
		return nil
	}
	return c.refuseFields()
}

// refuseFields reads the body of an operation that takes none. An empty body passes, whatever its type.
func (c *call) refuseFields() error {
	from, err := c.OpenBody()
	if err != nil {
		return err
	}
	raw, err := c.ReadAll(from, c.Request.ContentLength)
	if err != nil {
		return err
	}
	from.Received()

	if text := string(bytes.TrimSpace(raw)); text == "" || text == "null" {
		return nil
	}
	return c.Decode(raw, new(struct{}))
}
