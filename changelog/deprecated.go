package changelog

import (
	"fmt"
	"strings"
)

// Part describes which part of a changelog to restore.
//
// Deprecated: Use [Range].
type Part = Range

// Old describes a changelog whose records have event times far in the past.
//
// Deprecated: Use [OldLog].
type Old = OldLog

// Changelog returns the name of a store's changelog topic. Version 0 is a store without a version.
//
// Deprecated: The name is <app>-<store>-changelog, or <app>-<store>-v<version>-changelog.
func Changelog(app, store string, version int) string {
	return versionedName(app, store, version) + "-changelog"
}

// Repartition returns the name of a repartition topic. A name that ends in "-repartition" does not
// get this suffix twice.
//
// Deprecated: The name is <app>-<name>-repartition, or <app>-<name>-v<version>-repartition.
func Repartition(app, name string, version int) string {
	return versionedName(app, strings.TrimSuffix(name, "-repartition"), version) + "-repartition"
}

func versionedName(app, name string, version int) string {
	if version == 0 {
		return app + "-" + name
	}
	return fmt.Sprintf("%s-%s-v%d", app, name, version)
}
