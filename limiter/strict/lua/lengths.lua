-- Lengths. A step's key holds the count of the length that wrote it last, and a bucket's tag names the length that was found there.
-- While several lengths are in use, a second key has a copy of the count of each, one a line: tag|since|expiry|own|state.
--
--   since   A refund reaches the copy only if its charge was made at this time or later.
--   expiry  The copy is dropped at this time, unless its length is used again.
--   own     A token bucket would be full at this time if only its own gateways had charged it.
--
-- Each kind has four functions. shapeOf turns a tag into a step that can load the count. copy fills a copy from a bucket, and
-- restore writes it back to the step's key. change adds n units that another length has charged at a time, or refunds them if n < 0.

local function defineLengths()
  kindOf('t')
  kindOf('w')
  defineInherit(kindOf('s')) -- for read and write
  local part = sliding.part

  function gcra.shapeOf(tag) return {tag = tag} end

  function gcra.copy(c, b, s)
    c.own = c.own and math.min(b.tat, math.max(c.own, now) + b.tat - b.tat0) or b.tat
    c.state = gcra.encode(b, s)
    b.tat0 = b.tat
  end

  -- A faster rate admits more than this bucket can hold. Its charges may empty the bucket, but they leave no debt beyond that.
  function gcra.restore(c, s)
    local b = gcra.load(nil, s, c.state)
    local most = math.max(c.own, (b.written or now) + s.full + 1, now)
    if b.tat > most then b.tat, b.f = most, 0 end
    gcra.save(s.key, b, s)
  end

  function gcra.change(c, n)
    local s = gcra.shapeOf(c.tag)
    local b = gcra.load(nil, s, c.state)
    local per, ticks = match(c.tag, '^(%d+)/(%d+)$')
    local cost = math.ceil(math.abs(n) * per / ticks)
    if n > 0 then
      b.tat = math.min(b.tat + cost, now + LONGEST)
    else
      local back = math.max(0, math.min(cost, b.tat - math.max(c.own, now)))
      b.tat, b.g = b.tat - back, b.g + back
      b.refunds = false
    end
    c.state = gcra.encode(b, s)
  end

  -- The state of a window is a list of sub-windows and their units. A fixed window is a single sub-window.

  function sliding.shapeOf(tag) return sliding.shape(match(tag, '^(%d+) (%d+) (%d+)$')) end

  function window.shapeOf(tag)
    local s = sliding.shapeOf(tag)
    s.per = s.q
    s.period = window.period(s.k * s.per, (s.k + 1) * s.per)
    return s
  end

  local function encodeCells(units)
    local list = {}
    for k, n in pairs(units) do
      if n > 0 then list[#list + 1] = format('%.0f %.0f', k, n) end
    end
    return table.concat(list, ' ')
  end

  -- decodeCells returns the sub-windows that still count, and the number of the current one.
  local function decodeCells(state, s)
    local units, current = {}, part(s.p, s.q)
    for name, n in string.gmatch(state, '(%d+) (%d+)') do
      local k = math.min(tonumber(name), current) -- The clock may have been set back.
      if k >= current - s.parts then units[k] = (units[k] or 0) + n end
    end
    return units, current
  end

  function window.copy(c, b, s) c.state = encodeCells({[part(s.p, s.q)] = b.used}) end
  function sliding.copy(c, b, s) c.state = encodeCells(sliding.read(sliding.load(b.key, s))) end

  function window.restore(c, s)
    local units, k = decodeCells(c.state, s)
    window.save(s.key, {period = s.period, used = units[k] or 0})
  end

  function sliding.restore(c, s)
    local units, k = decodeCells(c.state, s)
    sliding.write(s.key, units, {k = k, parts = s.parts}, s)
  end

  function sliding.change(c, n, charged)
    local s = sliding.shapeOf(c.tag)
    local units, k = decodeCells(c.state, s), part(s.p, s.q, charged)
    units[k] = math.min((units[k] or 0) + n, TOP)
    c.state = encodeCells(units)
  end

  window.change = sliding.change

  local function lastExpiry(copies)
    local last = now
    for _, c in pairs(copies) do last = math.max(last, c.expiry) end
    return last
  end

  -- keep updates the copy of s's length from b. The copy lasts as long as the others, so that it isn't converted from them again.
  local function keep(copies, kind, b, s)
    local c = copies[s.tag] or {tag = s.tag, since = now, expiry = now}
    copies[s.tag] = c
    kind.copy(c, b, s)
    local spare = kind == window and s.per or 0 -- The next fixed window must count from its start.
    c.expiry = math.max(ends(kind, b, s) + spare, lastExpiry(copies))
  end

  local function saveCopies(copies, s)
    local lines, others = {}, false
    for tag, c in pairs(copies) do
      lines[#lines + 1] = format('%s|%.0f|%.0f|%.0f|%s', tag, c.since, c.expiry, c.own or 0, c.state)
      others = others or tag ~= s.tag
    end
    if not others then return call('SET', s.lengths, '', 'PX', 1) end -- The user may have no permission for DEL.
    call('SET', s.lengths, table.concat(lines, '\n'), 'PX', ttl(lastExpiry(copies) - now))
  end

  -- open takes a step's bucket and the value of its second key. If the bucket is of another length, open copies it and restores the
  -- step's own. A length that has no copy yet starts with the count that load has converted. It returns the bucket and the copies.
  local function open(b, s, stored)
    local kind, copies = s.kind, {}
    for tag, since, expiry, own, state in string.gmatch(stored, '([%d /]+)|(%d+)|(%d+)|(%d+)|([%d /]*)') do
      if tonumber(expiry) > now then
        copies[tag] = {tag = tag, since = tonumber(since), expiry = tonumber(expiry), own = tonumber(own), state = state}
      end
    end
    if b.tag and b.tag ~= s.tag then
      local other = kind.shapeOf(b.tag)
      keep(copies, kind, kind.load(s.key, other), other)
      saveCopies(copies, s)
    end
    if copies[s.tag] and b.tag ~= s.tag then
      kind.restore(copies[s.tag], s)
      b = kind.load(s.key, s)
      b.converted = true -- Even a refusal shows that the length is still in use.
    end
    return b, copies
  end

  -- share passes the units that a saved bucket has gained or lost on to the other lengths.
  local function share(copies, b, s, units)
    local charged = units < 0 and s.charged or now
    for tag, c in pairs(copies) do
      if tag ~= s.tag and units ~= 0 and (units > 0 or charged >= c.since) then s.kind.change(c, units, charged) end
    end
    keep(copies, s.kind, b, s)
    saveCopies(copies, s)
  end

  return {open = open, share = share}
end
