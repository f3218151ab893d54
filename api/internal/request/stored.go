package request

// OnlyReads declares that the authenticated request changes nothing. Once the request has read much from
// the store, it takes turns with other long computations until its response is encoded. The response then
// counts towards the pools while the client reads it, and is refused if it doesn't fit.
func (c *Call) OnlyReads() {
	c.onlyReads = true
	c.beginTurn()
}

// takeTurn waits for the request's turn. The turn lasts until the request has committed a command, passed
// the policy of a model call, or encoded its response.
func (c *Call) takeTurn() {
	c.beginTurn()
	if c.onlyReads {
		c.turn.Take()
		return
	}
	c.turn.TakeUntilCommit()
}

func (c *Call) beginTurn() {
	if c.turn != nil {
		return
	}

	ctx, turn := c.node.Turns.Begin(c.Context(), c.bodySender())
	c.Request = c.Request.WithContext(ctx)
	c.turn = turn
}

// EndTurn ends the request's turn, if it has one. It may be called several times.
func (c *Call) EndTurn() { c.turn.End() }

// holdResponse reserves the memory of an encoded response. The result of a change is never refused, and
// neither is that of an adapter's own call, whose reader doesn't stall.
func (c *Call) holdResponse(b []byte) error {
	if !c.onlyReads || c.Outer() != nil {
		return nil
	}
	return c.HoldTotal(int64(len(b)))
}
