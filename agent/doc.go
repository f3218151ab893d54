// Package agent is Stack A: agents and their runs. It defines agents and tools, and the Catalog that stores them. Its
// subpackages hold runs and their journal, the queue, the agent loop, tools and memory.
package agent
