// Package onelog checks in single cases that results are those of one ordered log, and come when
// they are due. It has only tests. All their records have one type, so that they compile quickly.
package onelog
