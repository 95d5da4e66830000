//! Decoding what a change of the configuration says about a member.

use super::Reader;
use crate::codec::{CONTEXT_FORMAT, DecodeError, change};
use crate::command::MembershipContext;
use crate::members::MemberAttributes;

impl Reader<'_> {
    pub(in crate::codec) fn membership(&mut self) -> Result<MembershipContext, DecodeError> {
        self.format(CONTEXT_FORMAT)?;
        let kind = self.byte()?;
        let member = self.unsigned()?;
        match kind {
            change::ADDED => {
                let attributes = self.attributes()?;
                Ok(MembershipContext::Added { member, attributes })
            }
            change::PROMOTED => Ok(MembershipContext::Promoted { member }),
            change::REMOVED => Ok(MembershipContext::Removed { member }),
            other => Err(self.unknown("kind of a change", other)),
        }
    }

    pub(crate) fn attributes(&mut self) -> Result<MemberAttributes, DecodeError> {
        Ok(MemberAttributes {
            name: self.text()?,
            peer_urls: self.texts()?,
            client_urls: self.texts()?,
            becomes_voter: match self.byte()? {
                0 => false,
                1 => true,
                other => return Err(self.unknown("flag for becoming a voter", other)),
            },
        })
    }
}
