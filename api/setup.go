package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
)

// Setups is implemented by a Joins that delivers files to new machines.
type Setups interface {
	CreateSetup(ctx context.Context, correlationID string, r cluster.SetupCreate) (*cluster.SetupCreated, error)
	Setup(ctx context.Context, source, correlationID string, body []byte) (*cluster.SetupResponse, error)
}

var _ Setups = (*cluster.Membership)(nil)

func (c *call) setups() (Setups, error) {
	setups, ok := c.s.joins.(Setups)
	if !ok {
		return nil, fault.New(fault.Unavailable, "This node is not part of a cluster yet.").With("service", "cluster")
	}
	return setups, nil
}

// createSetup takes the files of a new node from the owner of the socket.
func (c *call) createSetup() error {
	var in cluster.SetupCreate
	if err := c.body(&in); err != nil {
		return err
	}

	setups, err := c.setups()
	if err != nil {
		return err
	}

	created, err := setups.CreateSetup(c.ctx(), c.correlationID, in)
	return c.result(0, err, http.StatusCreated, member{"", created})
}

// sendSetup handles a new machine's request for its files.
func (c *call) sendSetup() error {
	source := c.sourceIP()
	if err := c.s.joins.Allow(source); err != nil {
		return err
	}

	body, err := c.rawBody()
	if err != nil {
		return err
	}

	setups, err := c.setups()
	if err != nil {
		return err
	}

	files, err := setups.Setup(c.ctx(), source, c.correlationID, body)
	return c.result(0, err, http.StatusOK, member{"", files})
}
