/**
 * Divides a rectangle into parts that are as square as possible (Bruls, Huizing and van Wijk,
 * "Squarified Treemaps").
 * @param {number[]} sizes Positive, largest first.
 * @returns {{ x: number, y: number, width: number, height: number }[]}
 */
export function treemap(sizes, width, height) {
  const scale = (width * height) / sum(sizes);
  const areas = sizes.map((size) => size * scale);
  const parts = [];
  const free = { x: 0, y: 0, width, height };
  while (areas.length > 0) {
    // Each strip lies along the shorter side, and grows while its parts become more square.
    const isColumn = free.width >= free.height;
    const side = isColumn ? free.height : free.width;
    const strip = [areas.shift()];
    while (areas.length > 0 && worst([...strip, areas[0]], side) <= worst(strip, side)) {
      strip.push(areas.shift());
    }
    const depth = sum(strip) / side;
    let along = 0;
    for (const area of strip) {
      const length = area / depth;
      parts.push(
        isColumn
          ? { x: free.x, y: free.y + along, width: depth, height: length }
          : { x: free.x + along, y: free.y, width: length, height: depth },
      );
      along += length;
    }
    free[isColumn ? "x" : "y"] += depth;
    free[isColumn ? "width" : "height"] -= depth;
  }
  return parts;
}

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** Returns the highest ratio of two sides among the parts of a strip. */
function worst(strip, side) {
  const square = (sum(strip) / side) ** 2;
  return Math.max(strip[0] / square, square / strip.at(-1));
}
