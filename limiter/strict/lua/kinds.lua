-- What the remaining files need of every kind.

local function kindOf(letter)
  if letter == 't' then return gcra or defineBucket() end
  if letter == 'w' then return window or defineWindow() end
  if letter == 's' then return sliding or defineSliding() end
  return seats or defineSeats()
end

-- ends is the time at which a unit that has just been spent no longer counts.
local function ends(kind, b, s)
  if kind == gcra then return b.tat end
  if kind == window then return b.period.stop end
  return math.ceil((b.k + b.parts + 1) * s.q / s.p)
end
