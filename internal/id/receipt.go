package id

// OfReceipt returns the id of the receipt for a run that one cluster has sent to another. Both
// derive the same id, each hop has its own, and it has the time of the run's id.
func OfReceipt(originClusterID, executorClusterID, runID string) string {
	const timeEnd = len(Receipt) + 10
	hop := Derive(Receipt, originClusterID+" "+executorClusterID+" "+runID, 0)
	return Derive(Receipt, runID, 0)[:timeEnd] + hop[timeEnd:]
}
