export interface Point {
  x: number;
  y: number;
}

export interface Size {
  width: number;
  height: number;
}

/** A rectangle around its centre. */
export interface Rect extends Point, Size {}

/** A vertical line through a row. */
export interface Lane {
  x: number;
  top: number;
  bottom: number;
}

export const movedRect = (rect: Rect, by: Point): Rect => ({ ...rect, x: rect.x + by.x, y: rect.y + by.y });

export const movedLane = ({ x, top, bottom }: Lane, by: Point): Lane => ({
  x: x + by.x,
  top: top + by.y,
  bottom: bottom + by.y,
});
