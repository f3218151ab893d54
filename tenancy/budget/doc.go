// Package budget limits what one principal, user or agent of a tenant may spend. Package quota
// calls it from the commands that reserve and settle, so every paid call passes it.
//
// Its records are below tenant/{tenant}/:
//
//	budgets/{id}                 a budget, as its administrator has put it
//	budget-limits/{subject}      the budgets of one subject, or the defaults of a kind of subject
//	budget-counters/{subject}    what one subject has spent and reserved
//	quota/budgets                exists while there are budgets; other tenants read nothing else
//	quota/budget-counters        the number of counters
//
// A reservation names the counters that hold it, so settling doesn't depend on the budgets, which
// may have changed. For the same reason a counter outlives its budget: it expires when the month of
// its last use ends, and with it all of its windows.
package budget
