package placement

import "fmt"

// InheritanceWarnings names the targets that have inherited a class limit, in a put that named none.
// before is nil if the route is new.
func InheritanceWarnings(before, after *Route) (warnings []string) {
	if before == nil {
		return nil
	}

	for i := range after.Targets {
		t := &after.Targets[i]
		limited := t.MaxDataClassification != "" && t.MaxDataClassification != highestClass
		isDefault := t.MaxDataClassification == DefaultMaxClass && t.SellerTenantID == ""
		if limited && !isDefault && before.classFor(t) == "" {
			warnings = append(warnings, fmt.Sprintf("The new target %s of route %s gets data only up to the class %s, the strictest "+
				"limit of the earlier targets. To lift that, set its max_data_classification (--max-class) to restricted.",
				t.place(), after.ID, t.MaxDataClassification))
		}
	}
	return warnings
}
