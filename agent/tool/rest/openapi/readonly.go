package openapi

import "slices"

// readOnly returns the names of n's properties that only responses have.
func (c *copier) readOnly(n *node) (names []string) {
	marked := func(n *node) bool { return n.get("readOnly").isTrue() }
	for _, part := range c.parts(n, "allOf") {
		for name, property := range part.get("properties").all() {
			if !c.spend(0, 0) {
				return nil
			}
			if marked(property) || slices.ContainsFunc(c.parts(property, "allOf"), marked) {
				names = append(names, name)
			}
		}
	}
	return names
}

// allReadOnly reports whether n would lose all its properties, in a conversion that may keep them.
// Documents describe a reference to an existing object this way, whose id a request does need.
func (c *copier) allReadOnly(n *node) bool {
	if all, known := c.onlyRead[n]; known || c.mayKeep == nil {
		return all
	}

	names := c.readOnly(n)
	slices.Sort(names)
	writable := func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return !found
	}
	c.onlyRead[n] = len(names) > 0 && !slices.ContainsFunc(c.propertyNames(n, "allOf", "anyOf", "oneOf"), writable)
	return c.onlyRead[n]
}

// withReadOnly adds n's read-only properties to s. The outermost schema with properties decides
// whether the object keeps them.
func (c *copier) withReadOnly(n *node, s scope) scope {
	own := c.readOnly(n)
	s.readOnly = slices.Concat(own, s.readOnly)
	if !s.decided && c.mayKeep != nil {
		s.decided = len(c.propertyNames(n, "allOf")) > 0
		s.keep = len(own) > 0 && c.allReadOnly(n) && c.mayKeep(n)
	}
	return s
}
