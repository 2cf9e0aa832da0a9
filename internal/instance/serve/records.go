package serve

import "errors"

// The values of Config.ShowRecords.
const showAuto, showAlways, showNever = "auto", "always", "never"

// RecordsHidden returns why callers may not see the keys and values of records, or nil if they may.
// Records can have fields that no store keeps, so the credentials of a query are not enough.
func (c Config) RecordsHidden() error {
	isLocal := !c.hasCredentials() // guard then serves only loopback
	if c.ShowRecords == showAlways || c.ShowRecords != showNever && isLocal {
		return nil
	}
	return errors.New("keys and values of records are hidden; to show them to all who may use the web UI, " +
		"set HTTP.ShowRecords or KOLK_HTTP_SHOW_RECORDS to always")
}
