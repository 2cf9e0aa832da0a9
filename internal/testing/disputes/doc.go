// Package disputes checks that reconcile and explain can say whether a number is right. It has only
// tests.
package disputes
