// Package catalog has an entry for every exported operator of package topology: how to declare it,
// and a plain model of its results. Draw makes a topology and its input of these entries, and
// Case.Check judges what an application has made of them. The models share no code with the engine.
package catalog
