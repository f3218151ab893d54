// Package memory stores what agents remember between runs: named values in the namespaces of a tenant. They can be read
// by name, and searched by keyword or by meaning.
//
// A value is any JSON. The command that writes a value also counts its bytes against the tenant's quota, so the quota
// is exact. Keyword search ranks by BM25 over the words in a value, vector search by exact cosine similarity of
// embeddings, and hybrid search merges both. All of them search the current state of the namespace; DESIGN.md
// explains the index. An Embedder, passed in by package node, computes embeddings before the command. If this fails, the value
// is stored without an embedding. If an operator has connected an embedding model, values also get its vectors, afterwards and in the
// background, and search compares those.
//
// Keys: tenant/{tenant}/memory/{namespace}/{key} holds a value, tenant/{tenant}/memory_vectors/{namespace}/{key} its
// embedding, tenant/{tenant}/memory_connected/{namespace}/{key} that of a connected model, tenant/{tenant}/quota/memory_bytes the bytes in use.
package memory
